//go:build terraform && linux

package terraform

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorumd/quorumd/test/trial"
	"github.com/quorumd/quorumd/test/trial/account"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// living is an account in which something happens after the deployment.
type living struct {
	plan.Account
	then func(context.Context, plan.Account) error
}

func (l living) Deploy(ctx context.Context) (string, error) {
	endpoint, err := l.Account.Deploy(ctx)
	if err != nil {
		return "", err
	}
	if want := "https://" + trialName + ".quorumd.internal:2379"; endpoint != want {
		return "", fmt.Errorf("got the endpoint %s, want %s", endpoint, want)
	}
	return endpoint, l.then(ctx, l.Account)
}

// live lets the agents write so many objects after each deployment, and then updates it.
func (r *trialRig) live(t *testing.T, objects int) {
	r.wrap = func(a plan.Account) plan.Account {
		return living{a, func(ctx context.Context, a plan.Account) error {
			r.boto(t, fmt.Sprint("agents ", trialName, " ", objects))
			return a.Update(ctx)
		}}
	}
}

// TestTrialTerraform runs in the trial's own VPC. The bucket has more versions than one request can delete.
func TestTrialTerraform(t *testing.T) {
	r := newTrialRig(t)
	r.live(t, 1000)
	screen, report := r.run(t.Context(), t, trial.ExitPassed)
	checkHas(t, screen, "a VPC with", "of the type m7i.large")
	checkHas(t, report, "The trial has passed.", "* quorumd: ", "Terraform v1.", "aws-cli/2.")
	r.checkUnchanged(t)
}

// TestTrialCloudFormation runs in a given VPC, with the other system.
func TestTrialCloudFormation(t *testing.T) {
	r := newTrialRig(t)
	r.live(t, 1)
	network := strings.Fields(r.sh(t, "aws ec2 describe-subnets --filters Name=default-for-az,Values=true --output text --query '[Subnets[0].VpcId, Subnets[:3].SubnetId][]'"))
	_, report := r.run(t.Context(), t, trial.ExitPassed, "--format", "cloudformation", "--system", "fcos", "--vpc", network[0], "--subnets", strings.Join(network[1:], ","))
	checkHas(t, report, "The trial has passed.")
	r.checkUnchanged(t)
}

// TestTrialInterrupted presses Ctrl-C when AWS has executed a request, and loses the answer. So the trial never learns the
// id of its newest resource.
func TestTrialInterrupted(t *testing.T) {
	r := newTrialRig(t)
	r.live(t, 1)
	for _, c := range []struct {
		format, action string
		nth            int32
	}{
		{"terraform", "CreateRole", 1},
		{"terraform", "PUT /" + trialName + "-mailbox", 1},
		{"terraform", "CreateVpc", 1},
		{"terraform", "CreateInternetGateway", 1},
		{"terraform", "CreateSubnet", 2},
		{"terraform", "CreateSecurityGroup", 1},
		{"terraform", "RunInstances", 1},
		{"terraform", "DescribeImages", 1}, // init
		{"terraform", "CreateKey", 1},
		{"terraform", "CreateAutoScalingGroup", 1},
		{"terraform", "CreateLaunchTemplateVersion", 1}, // the update
		{"terraform", "DeleteAutoScalingGroup", 1},
		{"cloudformation", "CreateChangeSet", 1},
		{"cloudformation", "ExecuteChangeSet", 1},
		{"cloudformation", "ExecuteChangeSet", 2},
		{"cloudformation", "DeleteStack", 1},
	} {
		t.Run(fmt.Sprint(c.format, " ", strings.Fields(c.action)[0], " ", c.nth), func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var seen atomic.Int32
			r.onAction(t, c.action, func(w http.ResponseWriter, pass func(http.ResponseWriter)) {
				if seen.Add(1) != c.nth {
					pass(w)
					return
				}
				pass(httptest.NewRecorder())
				interrupt()
				panic(http.ErrAbortHandler)
			})
			_, report := r.run(ctx, t, trial.ExitFailed, "--format", c.format)
			checkHas(t, report, "The trial was interrupted")
			r.checkUnchanged(t)
		})
	}
}

// killed is an account whose trial does not live to see the deletion.
type killed struct{ plan.Account }

func (killed) DeleteGroup(context.Context) error        { return nil }
func (killed) Delete(context.Context) ([]string, error) { return nil, nil }

// refuse answers a request to EC2 with an error.
func refuse(w http.ResponseWriter, code, message string) {
	w.WriteHeader(http.StatusBadRequest)
	fmt.Fprintf(w, "<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors></Response>", code, message)
}

// TestTrialKilled deletes a complete deployment without any of its files. The first attempt lacks a permission.
func TestTrialKilled(t *testing.T) {
	r := newTrialRig(t)
	r.wrap = func(a plan.Account) plan.Account { return killed{a} }
	r.run(t.Context(), t, trial.ExitPassed)
	r.boto(t, "agents "+trialName)
	r.wrap = nil

	r.onAction(t, "DeleteVolume", func(w http.ResponseWriter, _ func(http.ResponseWriter)) {
		refuse(w, "UnauthorizedOperation", "You are not authorized")
	})
	screen, _ := r.run(t.Context(), t, trial.ExitFailed, "--delete", trialName)
	checkHas(t, screen, "volume vol-", "UnauthorizedOperation")
	for line := range strings.Lines(r.boto(t, "list")) {
		if !strings.Contains(r.before, line) && !strings.HasPrefix(line, "Volumes") {
			t.Errorf("the volume has kept the trial from deleting %s", line)
		}
	}
	r.fault.Store(nil)
	for range 2 {
		screen, _ = r.run(t.Context(), t, trial.ExitPassed, "--delete", trialName)
		checkHas(t, screen, "Nothing of")
	}
	r.checkUnchanged(t)

	if _, err := account.New(plan.Spec{Name: trialName + "2", Log: io.Discard}).Delete(t.Context()); err == nil || !strings.Contains(err.Error(), "not the name of a trial") {
		t.Errorf("the deletion of another cluster returns %v", err)
	}
}

// TestTrialRefused lets AWS take its time with a new profile, and then refuse the launch.
func TestTrialRefused(t *testing.T) {
	r := newTrialRig(t)
	var attempts atomic.Int32
	r.onAction(t, "RunInstances", func(w http.ResponseWriter, _ func(http.ResponseWriter)) {
		if attempts.Add(1) < 3 {
			refuse(w, "InvalidParameterValue", "Value for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name")
		} else {
			refuse(w, "PendingVerification", "The account 123456789012 is being verified")
		}
	})
	_, report := r.run(t.Context(), t, trial.ExitFailed)
	checkHas(t, report, `FAILED in the step "prepare"`, "PendingVerification: The account HIDDEN is being verified", "Activities of the group")
	r.checkUnchanged(t)
}

// busyAccount has two instances with 12 vCPUs each, but Spot has its own quota. moto knows neither quotas nor cores.
const busyAccount = `<DescribeInstancesResponse><reservationSet><item><instancesSet>
<item><instanceType>z1d.3xlarge</instanceType><cpuOptions><coreCount>6</coreCount><threadsPerCore>2</threadsPerCore></cpuOptions></item>
<item><instanceType>z1d.3xlarge</instanceType><cpuOptions><coreCount>6</coreCount><threadsPerCore>2</threadsPerCore></cpuOptions>
<instanceLifecycle>spot</instanceLifecycle></item></instancesSet></item></reservationSet></DescribeInstancesResponse>`

// TestTrialQuota checks the choice of the type.
func TestTrialQuota(t *testing.T) {
	r := newTrialRig(t)
	r.wrap = func(a plan.Account) plan.Account { return unprepared{a} }
	for quota, want := range map[int]string{22: "of the type m7i.large", 17: "of the type m7a.medium", 16: "m7a.medium: 5 instances need 5 vCPUs, but the quota L-1216C47A of EC2 has only 4 left"} {
		answers := map[string]string{"GetServiceQuota": fmt.Sprintf(`{"Quota": {"Value": %d.0}}`, quota), "DescribeInstances": busyAccount}
		fault := func(action string, w http.ResponseWriter, pass func(http.ResponseWriter)) {
			if answer, found := answers[action]; found {
				fmt.Fprint(w, answer)
			} else {
				pass(w)
			}
		}
		r.fault.Store(&fault)
		screen, _ := r.run(t.Context(), t, trial.ExitNotBegun)
		checkHas(t, screen, want)
	}
	r.checkUnchanged(t)
}

// unprepared ends the trial with its offer.
type unprepared struct{ plan.Account }

func (u unprepared) Check(ctx context.Context) (plan.Offer, error) {
	offer, err := u.Account.Check(ctx)
	if err == nil {
		err = fmt.Errorf("offered: %s", offer.Creates)
	}
	return offer, err
}
