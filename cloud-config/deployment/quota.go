package deployment

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// StandardQuota is the code of the quota for the vCPUs of the On-Demand instances that match StandardType. The
// other families, such as those with a GPU, have quotas of their own.
const StandardQuota = "L-1216C47A"

// StandardType matches the instance types that count against [StandardQuota].
var StandardType = regexp.MustCompile(`^([acdhimrtz]|im|is)\d`)

// smallTypes has the types that init can advise, the best first. Each has at least 4 GiB, and needs no CPU credits.
var smallTypes = map[architecture][]struct {
	name  string
	vCPUs int
}{
	x86: {{defaultInstanceTypes[x86], 2}, {"m7a.medium", 1}, {"m8a.medium", 1}, {"r7a.medium", 1}},
	arm: {{defaultInstanceTypes[arm], 2}, {"m7g.medium", 1}, {"m8g.medium", 1}, {"m6g.medium", 1}},
}

// checkQuota refuses a cluster whose updates the quota would stop. An update launches one more instance than the size.
func (a account) checkQuota(ctx context.Context, d cloudconfig.Deployment) error {
	if !StandardType.MatchString(d.InstanceType) {
		return nil
	}
	t, err := a.describeType(ctx, d.InstanceType)
	if err != nil {
		return err
	}
	instances := d.Size + 1
	needed := instances * int(aws.ToInt32(cmp.Or(t.VCpuInfo, &ec2types.VCpuInfo{}).DefaultVCpus))
	what := fmt.Sprintf("whether the quota has room for the %d vCPUs of an update", needed)
	out, err := a.quotas.GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: aws.String("ec2"), QuotaCode: aws.String(StandardQuota)})
	if a.unchecked(what, "servicequotas:GetServiceQuota", err) || out.Quota == nil || out.Quota.Value == nil {
		return nil
	}
	quota := int(*out.Quota.Value)
	used, err := VCPUsOfOthers(ctx, a.ec2, d.Name)
	if needed+used <= quota {
		a.unchecked(what, "ec2:DescribeInstances", err)
		return nil
	}
	others := ""
	if used > 0 {
		others = fmt.Sprintf(", of which other instances use %d", used)
	}
	return mistake("an update runs %d instances of %s, which need %d vCPUs, but the quota in %s is %d%s: %srequest a higher quota, and wait until AWS has granted it: %s",
		instances, d.InstanceType, needed, a.region, quota, others, a.adviseType(ctx, d, (quota-used)/instances),
		shell.Command("aws service-quotas request-service-quota-increase", "--region", a.region, "--service-code", "ec2", "--quota-code", StandardQuota,
			"--desired-value", strconv.Itoa(needed+used)))
}

// VCPUsOfOthers returns how much of the quota the instances outside a group use. After an error, that is a lower bound.
func VCPUsOfOthers(ctx context.Context, client *ec2.Client, group string) (used int, _ error) {
	isOwn := func(t ec2types.Tag) bool {
		return aws.ToString(t.Key) == "aws:autoscaling:groupName" && aws.ToString(t.Value) == group
	}
	in := &ec2.DescribeInstancesInput{MaxResults: aws.Int32(1000), Filters: []ec2types.Filter{filter("instance-state-name", "pending", "running")}}
	for more := true; more; more = aws.ToString(in.NextToken) != "" {
		out, err := client.DescribeInstances(ctx, in)
		if err != nil {
			return used, err
		}
		for _, r := range out.Reservations {
			for _, i := range r.Instances {
				isOnDemand := i.InstanceLifecycle == "" && (i.Placement == nil || i.Placement.Tenancy != ec2types.TenancyHost)
				if isOnDemand && StandardType.MatchString(string(i.InstanceType)) && i.CpuOptions != nil && !slices.ContainsFunc(i.Tags, isOwn) {
					used += int(aws.ToInt32(i.CpuOptions.CoreCount) * aws.ToInt32(i.CpuOptions.ThreadsPerCore))
				}
			}
		}
		in.NextToken = out.NextToken
	}
	return used, nil
}

// adviseType names a type with at most this many vCPUs that all zones have, as the first of two choices. It can return "".
func (a account) adviseType(ctx context.Context, d cloudconfig.Deployment, vCPUs int) string {
	a.warn = func(string, ...any) {} // the check of the chosen type has already warned
	for _, t := range smallTypes[architecture(d.Architecture)] {
		if d.InstanceType = t.name; t.vCPUs <= vCPUs && a.checkOffered(ctx, d) == nil {
			return "use --instance-type " + t.name + ", or "
		}
	}
	return ""
}
