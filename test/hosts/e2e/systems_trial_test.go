//go:build e2e && systems && linux

package e2e

import (
	"context"
	"flag"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/trial"
	"github.com/quorumd/quorumd/test/trial/plan"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/iam"
)

var trialFlags = flag.String("trial", "", "further flags of the program in TestSystemsTrial, such as --steps=reboot,stuck")

// TestSystemsTrial runs the program of make aws-trial against the emulated group. The fleet's own checks must
// agree with its verdict. An evaluator of IAM then judges each request that the nodes have sent.
func TestSystemsTrial(t *testing.T) {
	a := &labAccount{t: t, before: map[string]func(*Fleet){
		// The quota of a new account has room for one more node, and the client.
		"deploy": func(f *Fleet) { f.Cloud.RefuseLaunches(fakeaws.QuotaExceeded, plan.Size+1) },
		"delete-group": func(f *Fleet) {
			f.AllowNewCluster()
			f.Settle(f.Within(forOneChange))
			f.awaitOwnVolumes(f.Within(forOneChange))
		},
	}}
	if code, _ := a.runTrial(strings.Fields(*trialFlags)...); code != trial.ExitPassed {
		t.Fatalf("the trial has the exit code %d", code)
	}
	f := a.fleet
	t.Run("role", func(t *testing.T) {
		sent := f.Internet.Recorder.Requests()
		if found := iam.OfStacks(t, f.deployment("")).Mistakes(t, sent, nil); found != nil {
			t.Errorf("the role denies requests of the nodes:\n%s", strings.Join(found, "\n"))
		}
		actions := map[string]int{}
		for _, r := range sent {
			actions[r.Action]++
		}
		t.Logf("the evaluator has judged %d distinct requests: %v", len(sent), actions)
		for _, action := range []string{"autoscaling:CompleteLifecycleAction", "ec2:CreateTags", "ec2:AttachVolume", "ec2:DeleteVolume", "route53:ChangeResourceRecordSets", "s3:PutObject", "ssm:PutParameter"} {
			if actions[action] == 0 && *trialFlags == "" {
				t.Errorf("no request for %s was recorded", action)
			}
		}
	})
}

// TestSystemsTrialOnCoreOS runs the steps that can differ on Fedora CoreOS. The hosts have no Zincati.
func TestSystemsTrialOnCoreOS(t *testing.T) {
	if code, _ := (&labAccount{t: t}).runTrial("--system=fcos", "--steps=doctor,stuck"); code != trial.ExitPassed {
		t.Errorf("the trial has the exit code %d", code)
	}
}

// TestSystemsTrialFails injects faults. The trial must fail in the right step, and its report must have the cause.
func TestSystemsTrialFails(t *testing.T) {
	for name, c := range map[string]struct {
		account labAccount
		flags   string
		want    []string
	}{
		"denied call": {labAccount{before: map[string]func(*Fleet){"deploy": func(f *Fleet) {
			_, err := f.Cloud.AddFault(fakeaws.Fault{Kind: fakeaws.AccessDenied, Service: "route53", Action: "ChangeResourceRecordSets"})
			f.must(err)
		}}}, "--steps=replace --step-limit=4m",
			[]string{`FAILED in the step "start"`, "AWS has denied a call", "route53:ChangeResourceRecordSets", "has logged a warning", "## Journal of quorumd on i-"}},
		"refused launch": {labAccount{before: map[string]func(*Fleet){"resize": func(f *Fleet) { f.Cloud.RefuseLaunches(fakeaws.QuotaExceeded, 3) }}},
			"--steps=resize --step-limit=3m", []string{`FAILED in the step "resize"`, fakeaws.QuotaExceeded}},
		"missing image": {labAccount{image: "registry.example.com/etcd"}, "--step-limit=4m",
			[]string{`FAILED in the step "deploy"`, "lookup registry.example.com", "## Console of i-"}},
		"warning and lost write": {labAccount{before: map[string]func(*Fleet){
			"doctor":  func(f *Fleet) { f.must(f.Cloud.Suspend(f.cfg.Name, fakeaws.ProcessHealthCheck)) },
			"restore": func(f *Fleet) { f.deleteOneWrite(f.Within(forOneChange)) },
		}}, "--steps=doctor,restore,zero",
			[]string{`FAILED in the step "doctor"`, "finds ProcessSuspended", "1 acknowledged writes are lost or changed, among them writer/", "| zero |  | 0s | not run |"}},
	} {
		t.Run(name, func(t *testing.T) {
			a := &c.account
			a.t = t
			code, report := a.runTrial(strings.Fields(c.flags)...)
			if code != trial.ExitFailed || !a.deleted {
				t.Errorf("the exit code is %d, want %d; the trial has deleted its resources: %t", code, trial.ExitFailed, a.deleted)
			}
			for _, text := range c.want {
				if !strings.Contains(report, text) {
					t.Errorf("the report lacks %q", text)
				}
			}
		})
	}
}

// deleteOneWrite deletes the second newest key of the trial's client. The newest can lack its acknowledgement.
func (f *Fleet) deleteOneWrite(ctx context.Context) {
	client, err := f.Client(f.Endpoints()...)
	f.must(err)
	defer client.Close()
	keys, err := client.Get(ctx, "writer/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	f.must(err)
	_, err = client.Delete(ctx, string(keys.Kvs[len(keys.Kvs)-2].Key))
	f.must(err)
}
