package lifecycle

import (
	"context"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// TemplateEvery is how often the agent reads the launch template and its image. The first read is
// an hour after the start of the agent. That is soon enough, because Flatcar and Fedora CoreOS
// delete their images only after about a year.
const TemplateEvery = time.Hour

// TemplateWatch adds the launch template to the group that it reads. The agent needs the
// template for warnings, for example if its image was deleted.
type TemplateWatch struct {
	Calls
	read func(context.Context) (model.Template, error)

	mu   sync.Mutex
	next time.Time
	last model.Template
}

// NewTemplateWatch returns a watch that first reads the template after the given delay.
func NewTemplateWatch(calls Calls, read func(context.Context) (model.Template, error), delay time.Duration) *TemplateWatch {
	return &TemplateWatch{Calls: calls, read: read, next: time.Now().Add(delay)}
}

// Group reads the group, and once an hour its launch template. If the template cannot be read,
// Group returns the group with the last known template, because only warnings depend on it.
func (w *TemplateWatch) Group(ctx context.Context) (model.Group, error) {
	g, err := w.Calls.Group(ctx)
	if err != nil {
		return g, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); !now.Before(w.next) {
		w.next = now.Add(TemplateEvery)
		if t, err := w.read(ctx); err == nil {
			w.last = t
		}
	}
	g.Template = w.last
	return g, nil
}
