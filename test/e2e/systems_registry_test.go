//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/test/fakeaws"
	"github.com/quorumd/quorumd/test/fleet"
	"github.com/quorumd/quorumd/test/lab"
	"github.com/quorumd/quorumd/test/systems"
)

// forConsole is longer than the five minutes after which quorumd-doctor.service writes its findings.
const forConsole = 7 * time.Minute

// TestSystemsRegistry adds a second node while the registry is down. The image comes from a mirror,
// and is pinned by its digest.
func TestSystemsRegistry(t *testing.T) {
	for _, s := range containerSystems {
		t.Run(s.Name, func(t *testing.T) {
			var image string
			f := newIssued(t, Config{System: s, Size: 1, UserData: func(f *Fleet) []byte {
				r := f.Internet.Registry
				image = systems.Mirror + "/etcd:v" + r.Version + "@" + r.Digest
				return f.initUserData(image)
			}})
			f.Settle(f.Within(forBootstrap))
			first := f.Host(f.Instances()[0].ID)
			f.Internet.Registry.SetDown(true)
			f.step("a member reboots without the registry", forOneChange, func(ctx context.Context) {
				f.reboot(ctx, first)
				f.Settle(ctx)
				if n := f.Internet.Registry.Refused(); n != 0 {
					t.Errorf("a member that has its image sent %d requests to the registry", n)
				}
			})
			f.step("a new node waits for the registry", forConsole+forOneChange, f.joinWithoutRegistry)
			for _, inst := range f.Instances() {
				f.checkImage(f.Within(time.Minute), f.Host(inst.ID), systems.Mirror+"/etcd", f.Internet.Registry.Digest)
			}
		})
	}
}

// joinWithoutRegistry launches an instance while the registry is down. Its node must add no learner,
// must say why, and must join when the registry is back.
func (f *Fleet) joinWithoutRegistry(ctx context.Context) {
	seen := len(f.Cloud.Events())
	f.must(f.Cloud.SetDesired(group, 2))
	launched, err := f.AwaitEvent(ctx, seen, fakeaws.BecameRunning, "")
	f.must(err)
	h := f.Host(launched.Instance)
	f.awaitReason(ctx, launched.Instance, policy.ConcernJoin, policy.AwaitEtcdImage)
	for what, read := range map[string]func(context.Context, *lab.Host) error{
		"status": f.statusShowsOutage, "doctor": f.doctorShowsOutage, "the console": consoleShowsOutage,
	} {
		f.must(fleet.Until(ctx, time.Second, what+" to show the outage", func(ctx context.Context) error {
			if members, err := f.Members(ctx); err == nil && len(members) != 1 {
				f.t.Fatalf("a node without etcd's image has changed the members to %s", members)
			}
			return read(ctx, h)
		}))
	}
	f.Internet.Registry.SetDown(false)
	began := time.Now()
	_, err = f.AwaitEvent(ctx, seen, fakeaws.InService, launched.Instance)
	f.must(err)
	f.t.Logf("the node was in service %.1fs after the registry", time.Since(began).Seconds())
}

// showsOutage checks that a text has a headline and the registry's error.
func showsOutage(text, headline string) error {
	if !strings.Contains(text, headline) || !strings.Contains(text, "503 Service Unavailable") {
		return fmt.Errorf("want %q and the status 503, got:\n%s", headline, text[max(0, len(text)-3000):])
	}
	return nil
}

const failedImage = "FAIL  " + policy.WarnEtcdImageFailing

func (f *Fleet) statusShowsOutage(ctx context.Context, h *lab.Host) error {
	out, err := f.quorumd(ctx, h, "status")
	if first, _, _ := strings.Cut(out, "\n"); !strings.Contains(first, "image") {
		return errors.Join(err, fmt.Errorf("the first line does not name the image:\n%s", out))
	}
	return showsOutage(out, policy.WarnEtcdImageFailing)
}

func (f *Fleet) doctorShowsOutage(ctx context.Context, h *lab.Host) error {
	out, err := f.quorumd(ctx, h, "doctor")
	if err == nil {
		return fmt.Errorf("the exit code is 0:\n%s", out)
	}
	return showsOutage(out, failedImage)
}

func consoleShowsOutage(_ context.Context, h *lab.Host) error {
	out, err := h.Console()
	if err != nil {
		return err
	}
	return showsOutage(string(out), failedImage)
}
