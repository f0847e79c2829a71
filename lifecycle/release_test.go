package lifecycle_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// TestWriteImage checks that WriteImage selects the image of this node's release only if the
// release is newer than the current image's release, and if the image exists.
func TestWriteImage(t *testing.T) {
	const (
		parameter = "/etcd/image"
		kinvolk   = "075585003325"
		old, next = "ami-0000000000000001a", "ami-0000000000000002a"
		system    = "Flatcar Container Linux by Kinvolk "
	)
	g := groupWithHooks(1)
	g.ImageID = "resolve:ssm:" + parameter
	r := newRig(t, g)
	_, client := r.newClients(func(c *lifecycle.ClientConfig) { c.ImageParameter = parameter })
	r.cloud.AddImage(old, kinvolk, "Flatcar-stable-4081.2.0-hvm")
	r.cloud.AddImage(next, kinvolk, "Flatcar-stable-4081.10.0-hvm")
	r.cloud.AddImage("ami-0000000000000003a", "123456789012", "Flatcar-stable-4152.2.0-hvm") // another account's image must not be used
	r.cloud.SetParameter(parameter, old)
	for _, c := range []struct{ os, detail, image string }{
		{system + "4081.2.0 (Oklo)", old, old},
		{system + "4152.2.0 (Oklo)", old + ", because image Flatcar-stable-4152.2.0-hvm of account " + kinvolk + " does not exist", old},
		{system + "4081.10.0 (Oklo)", next, next},
		{system + "4081.2.0 (Oklo)", next, next}, // this release is older than the current image
	} {
		got, err := client.WriteImage(r.ctx, c.os)
		if err != nil || got != c.detail || r.cloud.Parameter(parameter) != c.image {
			t.Errorf("WriteImage(%q): got %q, error %v and parameter %s; want %q and %s", c.os, got, err, r.cloud.Parameter(parameter), c.detail, c.image)
		}
	}
	template, err := client.Template(r.ctx)
	if want := (model.Image{ID: next, Created: epoch.Add(-24 * time.Hour)}); err != nil || template.Image != want {
		t.Errorf("Template: got image %+v, error %v, want %+v", template.Image, err, want)
	}
	r.ok(r.cloud.SetDesired(group, 2))
	launched, _ := r.cloud.Group(group)
	if got := launched.Instances[len(launched.Instances)-1].ImageID; got != next {
		t.Errorf("the new instance has image %s, want %s", got, next)
	}

	if _, err := client.WriteImage(r.ctx, "Debian GNU/Linux 13 (trixie)"); err == nil || !strings.Contains(err.Error(), "remove image.parameter") {
		t.Errorf("WriteImage with an operating system name that has no release number like 4152.2.0: got error %v, want an error that says to remove image.parameter", err)
	}
	r.fault(fakeaws.Fault{Kind: fakeaws.AccessDenied, Service: "ssm"})
	if _, err := client.WriteImage(r.ctx, system+"4152.2.0"); err == nil {
		t.Error("WriteImage returned no error although AWS denied access to the parameter")
	}
	r.cloud.ClearFaults()
	r.cloud.DeregisterImage(next)
	if got, err := client.WriteImage(r.ctx, system+"4152.2.0"); err == nil || !strings.Contains(err.Error(), next) {
		t.Errorf("WriteImage without the current image: got %q, error %v, want an error that names %s", got, err, next)
	}
}

// TestImageNotStored checks that WriteImage notices if SSM accepts an image and then rejects it.
func TestImageNotStored(t *testing.T) {
	const old, next = "ami-0000000000000001a", "ami-0000000000000002a"
	r := newRig(t, groupWithoutHooks(1))
	r.cloud.AddImage(old, "075585003325", "Flatcar-stable-4081.2.0-hvm")
	r.cloud.AddImage(next, "075585003325", "Flatcar-stable-4081.3.0-hvm")
	r.cloud.SetParameter("/etcd/image", old)
	searches := 0
	_, client := r.newClients(func(c *lifecycle.ClientConfig) {
		c.ImageParameter, c.Backoff = "/etcd/image", time.Millisecond
		c.Observe = func(_, operation, _ string, _ time.Duration) {
			if operation == "DescribeImages" {
				if searches++; searches == 2 { // the client has just found the new image
					r.cloud.DeregisterImage(next)
				}
			}
		}
	})
	if got, err := client.WriteImage(r.ctx, "Flatcar 4081.3.0"); err == nil || !strings.Contains(err.Error(), "still contains "+old) {
		t.Errorf("WriteImage: got %q, error %v, want an error that names the old image", got, err)
	}
}
