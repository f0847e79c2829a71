package trial

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/quorumd/quorumd/test/trial/mission"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// options are the user's choices.
type options struct {
	spec             plan.Spec
	region, delete   string
	steps            []mission.Step
	limit, stepLimit time.Duration
	yes              bool
}

var trialName = regexp.MustCompile(`^` + plan.Prefix + `[a-z0-9]{8}$`)

func parse(args []string, help io.Writer) (o options, err error) {
	var all []string
	for _, s := range mission.Steps {
		all = append(all, s.Name)
	}
	flags := pflag.NewFlagSet("aws-trial", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.StringVar(&o.region, "region", "", "region of AWS (default: from AWS_REGION or your AWS profile)")
	flags.StringVar(&o.spec.Format, "format", "terraform", "terraform or cloudformation")
	flags.StringVar(&o.spec.System, "system", "flatcar", "flatcar or fcos")
	flags.StringVar(&o.spec.VPC, "vpc", "", "id of an existing VPC (default: create one)")
	flags.StringSliceVar(&o.spec.Subnets, "subnets", nil, "with --vpc: ids of subnets in three availability zones, which reach the internet")
	flags.StringVar(&o.spec.InstanceType, "instance-type", "", "type of the nodes, for amd64 (default: one that fits the account's quota)")
	names := flags.StringSlice("steps", all, "the steps between the deployment and the deletion, or none")
	flags.DurationVar(&o.limit, "limit", 3*time.Hour, "time after which the trial stops, and deletes everything")
	flags.DurationVar(&o.stepLimit, "step-limit", 45*time.Minute, "time after which a step fails")
	flags.BoolVar(&o.yes, "yes", false, "do not ask")
	flags.StringVar(&o.delete, "delete", "", "only delete what the trial with this `name` has left")
	flags.StringVar(&o.spec.Dir, "dir", ".cache/aws-trial", "directory below which each trial keeps its files")
	flags.StringVar(&o.spec.Quorumd, "quorumd", "bin/quorumd", "quorumd for this computer")
	flags.StringVar(&o.spec.Agent, "agent", "bin/quorumd-linux-amd64", "quorumd for the nodes")
	flags.StringVar(&o.spec.Client, "client", "bin/trial-client", "the trial's client for Linux on amd64")
	flags.Usage = func() {
		fmt.Fprintf(help, "Deploy a cluster in your AWS account, let it live through failures, and delete it.\n\n"+
			"  make aws-trial [FLAGS='...']\n  make aws-trial-delete NAME=%s... [FLAGS='--region ...']\n\n%s", plan.Prefix, flags.FlagUsages())
	}
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.spec.Format != "terraform" && o.spec.Format != "cloudformation":
		return o, fmt.Errorf("invalid --format %q: must be terraform or cloudformation", o.spec.Format)
	case o.spec.System != "flatcar" && o.spec.System != "fcos":
		return o, fmt.Errorf("invalid --system %q: must be flatcar or fcos", o.spec.System)
	case (o.spec.VPC == "") != (len(o.spec.Subnets) == 0):
		return o, errors.New("--vpc and --subnets need each other")
	case o.limit <= 0 || o.stepLimit <= 0:
		return o, errors.New("--limit and --step-limit must be above zero")
	case flags.Changed("delete") && !trialName.MatchString(o.delete):
		return o, fmt.Errorf("invalid name %q: must be the name that the trial has printed, such as %sk3j5l2ab", o.delete, plan.Prefix)
	case slices.Equal(*names, []string{"none"}):
		return o, nil
	}
	for _, name := range *names {
		if !slices.Contains(all, name) {
			return o, fmt.Errorf("invalid step %q: --steps must be none, or some of %s", name, strings.Join(all, ","))
		}
	}
	o.steps = []mission.Step{mission.Start}
	for _, s := range mission.Steps {
		if slices.Contains(*names, s.Name) {
			o.steps = append(o.steps, s)
		}
	}
	return o, nil
}
