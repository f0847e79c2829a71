package lifecycle_test

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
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

// TestSkipTemplate checks that the agent still notices a deleted image without the permission to read templates.
func TestSkipTemplate(t *testing.T) {
	r := newRig(t, groupWithHooks(1))
	r.fault(fakeaws.Fault{Kind: fakeaws.AccessDenied, Action: "DescribeLaunchTemplateVersions"})
	const id = "ami-0fa4eaa5000000001"
	r.cloud.SetParameter("/etcd/image", id)
	r.cloud.DeregisterImage(id)
	for parameter, want := range map[string]model.Template{"": {}, "/etcd/image": {Image: model.Image{ID: id, Gone: true}}} {
		_, client := r.newClients(func(c *lifecycle.ClientConfig) { c.ImageParameter, c.SkipTemplate = parameter, true })
		if got, err := client.Template(r.ctx); err != nil || got != want {
			t.Errorf("with the parameter %q: got %+v, error %v, want %+v", parameter, got, err, want)
		}
	}
}
