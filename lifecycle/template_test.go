package lifecycle

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/bubble"
)

// TestTemplateWatch checks that the launch template is read once an hour. After a failed read, the
// last result must stay in use, and the group must still be valid.
func TestTemplateWatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		reads, version, fails := 0, 7, false
		w := NewTemplateWatch(Calls{group: func(context.Context) (model.Group, error) { return model.Group{Name: "etcd"}, nil }},
			func(context.Context) (model.Template, error) {
				reads++
				if fails {
					return model.Template{}, errors.New("throttled")
				}
				return model.Template{Version: version}, nil
			}, TemplateEvery)
		after := func(d time.Duration, wantReads, wantVersion int) {
			t.Helper()
			time.Sleep(d)
			g, err := w.Group(t.Context())
			if err != nil || g.Name != "etcd" || g.Template.Version != wantVersion || reads != wantReads {
				t.Errorf("Group returned %+v, error %v, after %d reads of the template; want the template's version %d after %d reads", g, err, reads, wantVersion, wantReads)
			}
		}
		after(0, 0, 0)
		after(59*time.Minute, 0, 0)
		after(time.Minute, 1, 7)
		after(time.Minute, 1, 7)
		fails = true
		after(time.Hour, 2, 7)
		fails, version = false, 9
		after(time.Hour, 3, 9)
	})
}
