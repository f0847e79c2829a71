package cloudconfig_test

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// maintenancePolicy finds the percentages of the group in the text for CloudFormation or for Terraform.
var maintenancePolicy = regexp.MustCompile(`(?i)instance_?maintenance_?policy[: {]+\s+min_?healthy_?percentage[: =]+(\d+)\s+max_?healthy_?percentage[: =]+(\d+)`)

// TestHungInstancesEnd gives the policy of each template to an emulated group, in an account with the setting
// launchBeforeTerminate. No replacement goes into service, because etcd is down.
func TestHungInstancesEnd(t *testing.T) {
	for _, format := range []cloudconfig.Format{cloudconfig.CloudFormation, cloudconfig.Terraform} {
		var policy *fakeaws.MaintenancePolicy
		if m := maintenancePolicy.FindStringSubmatch(render(t, format, cloudconfig.Options{Binary: download()})); m != nil {
			least, _ := strconv.Atoi(m[1]) // the pattern allows only digits
			most, _ := strconv.Atoi(m[2])
			policy = &fakeaws.MaintenancePolicy{MinHealthy: least, MaxHealthy: most}
		}
		for _, c := range []struct{ size, hung int }{{1, 1}, {3, 2}, {3, 3}, {7, 6}} {
			if kept := keptInstances(t, policy, c.size, c.hung); kept > 0 {
				t.Errorf("%s: %d of %d instances hang, and the group keeps %d of them", format, c.hung, c.size, kept)
			}
		}
	}
}

// keptInstances returns how many unhealthy instances stay in service while their replacements wait.
func keptInstances(t *testing.T, policy *fakeaws.MaintenancePolicy, size, hung int) (kept int) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	clock := fakeaws.NewManualClock(time.Unix(0, 0))
	cloud, err := fakeaws.New(fakeaws.Config{Clock: clock})
	check(err)
	defer func() { check(cloud.Close()) }()
	cloud.SetLaunchBeforeTerminate(true)
	launch := fakeaws.Hook{Name: "launch", Transition: fakeaws.Launching, HeartbeatTimeout: time.Minute, DefaultResult: fakeaws.Continue}
	check(cloud.AddGroup(fakeaws.GroupConfig{Name: "etcd", Desired: size, Max: size + 1, Maintenance: policy, Hooks: []fakeaws.Hook{launch}}))
	clock.Advance(launch.HeartbeatTimeout)
	for _, i := range cloud.Instances()[:hung] {
		check(cloud.SetHealth(i.ID, false, false))
	}
	for _, i := range cloud.Instances() {
		if !i.Healthy && i.Lifecycle == fakeaws.LifecycleInService {
			kept++
		}
	}
	return kept
}
