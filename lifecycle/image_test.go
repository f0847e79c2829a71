package lifecycle_test

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/fakeaws"
)

func TestTemplate(t *testing.T) {
	r := newRig(t, groupWithHooks(1))
	g, _ := r.cloud.Group(group)
	id := g.Instances[0].ImageID
	expect := func(image model.Image) {
		t.Helper()
		got, err := r.client.Template(r.ctx)
		if want := (model.Template{Version: 1, Created: epoch, Image: image}); err != nil || got != want {
			t.Errorf("Template: got %+v, error %v, want %+v", got, err, want)
		}
	}
	expect(model.Image{ID: id, Created: epoch.Add(-24 * time.Hour)})
	r.cloud.DeregisterImage(id)
	expect(model.Image{ID: id, Gone: true})
	// If EC2 returns no valid response, the image can still exist, so Template must return an
	// error.
	for _, kind := range []fakeaws.FaultKind{fakeaws.Outage, fakeaws.Malformed, fakeaws.Cut} {
		r.fault(fakeaws.Fault{Kind: kind, Action: "DescribeImages"})
		if got, err := r.client.Template(r.ctx); err == nil || got.Image.Gone {
			t.Errorf("Template during the fault %s: got %+v, error %v, want an error", kind, got, err)
		}
		r.cloud.ClearFaults()
	}
}
