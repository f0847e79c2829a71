//go:build terraform && linux

package terraform

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// TestRefusedLaunch runs the wait of both templates while AWS launches only two of three instances.
func TestRefusedLaunch(t *testing.T) {
	r := newRig(t)
	n := newCloud().newNetwork(t, "abc")
	for format, script := range map[string]string{"terraform": "out/module/wait.sh", "cloudformation": "out/wait.sh"} {
		emulator, err := fakeaws.New(fakeaws.Config{Region: region})
		must(t, err)
		t.Cleanup(func() { must(t, emulator.Close()) })
		r.sh(t, n.init()+" --format "+format)
		r := r.withAutoScaling(t, emulator.Handler())
		nodes, wait := &members{Cloud: emulator}, "WAIT_SECONDS=0 sh "+script+" --replace"
		emulator.RefuseLaunches(fakeaws.QuotaExceeded, 2)
		must(t, emulator.AddGroup(fakeaws.GroupConfig{Name: groupName, Max: 4, Desired: 3, LaunchTemplate: "lt-1",
			Hooks: []fakeaws.Hook{{Name: launchHook, Transition: fakeaws.Launching}}}))
		out, _ := r.try(t, wait)
		if during, _, _ := strings.Cut(out, "etcd has not formed"); strings.Count(during, fakeaws.QuotaExceeded) != 1 {
			t.Errorf("%s: want AWS's reason once before the failure, got:\n%s", format, out)
		}

		t.Log("a new template replaces the instances that wait, but only if the group has no cluster")
		version := "2"
		must(t, emulator.UpdateGroup(groupName, fakeaws.Update{TemplateVersion: &version}))
		isFirstWaiting := func() bool {
			all := nodes.launching(groupName)
			return len(all) > 0 && all[0].TemplateVersion != version
		}
		must(t, emulator.SetTag(groupName, lifecycle.ClusterTag, "a1"))
		if out, _ := r.try(t, wait); !isFirstWaiting() {
			t.Errorf("%s: the script has ended an instance that can have data:\n%s", format, out)
		}
		must(t, emulator.DeleteTag(groupName, lifecycle.ClusterTag))
		if out, _ := r.try(t, wait); isFirstWaiting() {
			t.Errorf("%s: an instance of the first attempt still waits:\n%s", format, out)
		}
	}
}
