package account

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/test/trial/plan"
)

const (
	// neededInstances are the members, one more node, and the client. An update uses more only if the quota allows it.
	neededInstances = plan.Size + 2
	// These are list prices in us-east-1. An instance also has disks and a public address.
	dollarsPerVCPUHour, dollarsPerInstanceHour = 0.058, 0.013
)

// Check implements [plan.Account].
func (a *Account) Check(ctx context.Context) (offer plan.Offer, err error) {
	if err := a.identify(ctx); err != nil {
		return offer, err
	}
	offer = plan.Offer{Account: a.caller.AccountID, Versions: map[string]string{}}
	if err := errors.Join(failure(os.Stat(a.spec.Agent)), failure(os.Stat(a.spec.Client))); err != nil {
		return offer, err
	}
	programs := map[string][2]string{"quorumd": {a.spec.Quorumd, "version"}, "aws": {"aws", "--version"}}
	if a.usesTerraform() {
		programs["terraform"] = [2]string{"terraform", "version"}
	}
	for name, command := range programs {
		version, err := a.output(ctx, command[0], command[1])
		if err != nil {
			return offer, fmt.Errorf("the deployment needs the program %s: %w", name, err)
		}
		offer.Versions[name], _, _ = strings.Cut(version, "\n")
	}
	free, err := a.freeVCPUs(ctx)
	offer.Versions["free vCPUs"] = strconv.Itoa(free)
	if err != nil { // as in init, the launch then shows whether the quota suffices
		free, offer.Versions["free vCPUs"] = math.MaxInt, "unknown: "+err.Error()
	}
	vCPUs, err := a.chooseType(ctx, free)
	if err != nil {
		return offer, err
	}
	offer.Versions["instance type"] = a.spec.InstanceType
	offer.DollarsPerHour = neededInstances * (float64(vCPUs)*dollarsPerVCPUHour + dollarsPerInstanceHour)
	offer.Creates = []string{
		fmt.Sprintf("%d instances of the type %s with their volumes, and some more while nodes are replaced", plan.Size+1, a.spec.InstanceType),
		"an Auto Scaling group, its launch template, a key pair, and five security groups",
		"two roles, two buckets, a private zone, and SSM parameters below /quorumd/" + a.spec.Name,
		"a KMS key, which AWS deletes only seven days after the trial, at no charge",
	}
	if a.spec.VPC == "" {
		offer.Creates = append(offer.Creates, "a VPC with three public subnets, in which no port is open to the internet")
	}
	return offer, nil
}

// freeVCPUs returns how much of the quota for standard On-Demand instances is not in use.
func (a *Account) freeVCPUs(ctx context.Context) (int, error) {
	out, err := servicequotas.NewFromConfig(a.spec.AWS).GetServiceQuota(ctx, &servicequotas.GetServiceQuotaInput{ServiceCode: aws.String("ec2"), QuotaCode: aws.String(deployment.StandardQuota)})
	if err != nil {
		return 0, err
	}
	used, err := deployment.VCPUsOfOthers(ctx, a.ec2, a.spec.Name)
	return int(aws.ToFloat64(out.Quota.Value)) - used, err
}

func (a *Account) instances(ctx context.Context, filters []ec2types.Filter) (all []ec2types.Instance, err error) {
	for pages := ec2.NewDescribeInstancesPaginator(a.ec2, &ec2.DescribeInstancesInput{Filters: filters}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Reservations {
			all = append(all, r.Instances...)
		}
	}
	return all, nil
}

// chooseType prefers the default of init. The other type fits into the quota of a new account.
func (a *Account) chooseType(ctx context.Context, free int) (vCPUs int, err error) {
	candidates := []string{"m7i.large", "m7a.medium"}
	if a.spec.InstanceType != "" {
		candidates = []string{a.spec.InstanceType}
	}
	var obstacles []error
	for _, name := range candidates {
		if vCPUs, err = a.checkType(ctx, name, free); err == nil {
			a.spec.InstanceType = name
			return vCPUs, nil
		}
		obstacles = append(obstacles, fmt.Errorf("%s: %w", name, err))
	}
	return 0, fmt.Errorf("choose another instance type or region:\n%w", errors.Join(obstacles...))
}

func (a *Account) checkType(ctx context.Context, name string, free int) (vCPUs int, err error) {
	out, err := a.ec2.DescribeInstanceTypes(ctx, &ec2.DescribeInstanceTypesInput{InstanceTypes: []ec2types.InstanceType{ec2types.InstanceType(name)}})
	if err != nil {
		return 0, err
	}
	if len(out.InstanceTypes) != 1 || !slices.Contains(out.InstanceTypes[0].ProcessorInfo.SupportedArchitectures, ec2types.ArchitectureTypeX8664) {
		return 0, errors.New("the trial needs a type for x86_64")
	}
	vCPUs = int(aws.ToInt32(out.InstanceTypes[0].VCpuInfo.DefaultVCpus))
	if deployment.StandardType.MatchString(name) && neededInstances*vCPUs > free {
		return 0, fmt.Errorf("%d instances need %d vCPUs, but the quota %s of EC2 has only %d left", neededInstances, neededInstances*vCPUs, deployment.StandardQuota, free)
	}
	return vCPUs, a.chooseZones(ctx, name)
}

// chooseZones checks that the type is offered in the zones of the given subnets, or finds three zones for new ones.
func (a *Account) chooseZones(ctx context.Context, instanceType string) error {
	var offered []string
	for pages := ec2.NewDescribeInstanceTypeOfferingsPaginator(a.ec2, &ec2.DescribeInstanceTypeOfferingsInput{
		LocationType: ec2types.LocationTypeAvailabilityZone, Filters: filter("instance-type", instanceType)}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, o := range page.InstanceTypeOfferings {
			// A Local Zone has a longer name.
			if zone := aws.ToString(o.Location); len(zone) == len(a.spec.AWS.Region)+1 {
				offered = append(offered, zone)
			}
		}
	}
	if slices.Sort(offered); len(offered) < plan.Size {
		return fmt.Errorf("only %d zones of %s offer it, but etcd needs %d", len(offered), a.spec.AWS.Region, plan.Size)
	}
	if a.spec.VPC == "" {
		a.zones = offered[:plan.Size]
		return nil
	}
	out, err := a.ec2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{SubnetIds: a.spec.Subnets})
	if err != nil {
		return err
	}
	for _, s := range out.Subnets {
		if aws.ToString(s.VpcId) != a.spec.VPC {
			return fmt.Errorf("%s does not belong to %s", aws.ToString(s.SubnetId), a.spec.VPC)
		}
		if zone := aws.ToString(s.AvailabilityZone); !slices.Contains(offered, zone) {
			return fmt.Errorf("%s is in %s, which does not offer it", aws.ToString(s.SubnetId), zone)
		}
	}
	return nil
}
