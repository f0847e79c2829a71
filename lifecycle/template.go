package assemble

import (
	"context"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent"
	"github.com/quorumd/quorumd/agent/policy"
)

// templateEvery is how often the agent reads the launch template and its image. The first read is
// an hour after the start of the agent. That is soon enough, because Flatcar and Fedora CoreOS
// delete their images only after about a year.
const templateEvery = time.Hour

// templateWatch adds the launch template to the group that GroupReader returns. The agent needs the
// template for warnings, for example if its image was deleted.
type templateWatch struct {
	agent.GroupReader
	read func(context.Context) (policy.Template, error)

	mu   sync.Mutex
	next time.Time
	last policy.Template
}

func newTemplateWatch(r agent.GroupReader, read func(context.Context) (policy.Template, error)) *templateWatch {
	return &templateWatch{GroupReader: r, read: read, next: time.Now().Add(templateEvery)}
}

// Group reads the group, and once an hour its launch template. If the template cannot be read,
// Group returns the group with the last known template, because only warnings depend on it.
func (w *templateWatch) Group(ctx context.Context) (policy.Group, error) {
	g, err := w.GroupReader.Group(ctx)
	if err != nil {
		return g, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); !now.Before(w.next) {
		w.next = now.Add(templateEvery)
		if t, err := w.read(ctx); err == nil {
			w.last = t
		}
	}
	g.Template = w.last
	return g, nil
}
