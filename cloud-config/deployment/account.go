package deployment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/quorumd/quorumd/agent/model/shell"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// account reads the operator's AWS account for quorumd init. It changes nothing.
type account struct {
	id, region string
	ec2        *ec2.Client
	groups     *autoscaling.Client
	dns        *route53.Client
	s3         *s3.Client
	ssm        *ssm.Client
	quotas     *servicequotas.Client
	warn       func(format string, args ...any)
}

// openAccount finds the operator's credentials. If region is empty, the SDK's settings must have one.
func (c Command) openAccount(ctx context.Context, region string) (account, error) {
	sdk, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithRegion(region), awsconfig.WithAppID("quorumd"),
		awsconfig.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(time.Minute)))
	if err != nil {
		return account{}, UsageError{fmt.Errorf("load the AWS configuration: %w", err)}
	}
	if sdk.Region == "" {
		return account{}, mistake("no region is set: add --region, or set AWS_REGION")
	}
	caller, err := sts.NewFromConfig(sdk).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return account{}, fmt.Errorf("init needs AWS credentials, for example from AWS_PROFILE, to check the network and to find the image: %w", err)
	}
	return account{aws.ToString(caller.Account), sdk.Region, ec2.NewFromConfig(sdk), autoscaling.NewFromConfig(sdk), route53.NewFromConfig(sdk),
		s3.NewFromConfig(sdk), ssm.NewFromConfig(sdk), servicequotas.NewFromConfig(sdk), c.warn}, nil
}

// readError explains a failed request for the value of a flag. If AWS does not know the value, the
// error is a mistake of the operator.
func (a account) readError(flag string, err error) error {
	var api smithy.APIError
	if errors.As(err, &api) && (strings.HasPrefix(api.ErrorCode(), "Invalid") || api.ErrorCode() == "NoSuchHostedZone") {
		return mistake("invalid %s for account %s in region %s: %s", flag, a.id, a.region, api.ErrorMessage())
	}
	return fmt.Errorf("check %s: %w", flag, err)
}

// complete checks a new deployment against the account, and sets the values that are still empty.
func (a account) complete(ctx context.Context, d *cloudconfig.Deployment, b agentBinary) error {
	d.Account, d.Region = a.id, a.region
	subnets, err := a.checkSubnets(ctx, *d)
	if err != nil {
		return err
	}
	if err := a.checkNameFree(ctx, d.Name); err != nil {
		return err
	}
	if err := a.chooseDNSName(ctx, d); err != nil {
		return err
	}
	if err := a.chooseImage(ctx, d, b); err != nil {
		return err
	}
	d.InstanceType = cmp.Or(d.InstanceType, defaultInstanceTypes[architecture(d.Architecture)])
	if err := a.checkInstances(ctx, *d); err != nil {
		return err
	}
	if err := a.checkLaunches(ctx, *d); err != nil {
		return err
	}
	if err := a.checkLeftovers(ctx, *d); err != nil {
		return err
	}
	a.checkRoutes(ctx, d.VPC, subnets)
	a.checkDiskKey(ctx)
	return nil
}

func (a account) checkSubnets(ctx context.Context, d cloudconfig.Deployment) ([]ec2types.Subnet, error) {
	out, err := a.ec2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{SubnetIds: d.Subnets})
	if err != nil {
		return nil, a.readError("--subnets", err)
	}
	zones := map[string]bool{}
	for _, s := range out.Subnets {
		switch id, vpc := aws.ToString(s.SubnetId), aws.ToString(s.VpcId); {
		case vpc != d.VPC:
			return nil, mistake("%s belongs to %s, not to %s: correct --subnets or --vpc", id, vpc, d.VPC)
		case aws.ToBool(s.Ipv6Native):
			return nil, mistake("%s has only IPv6 addresses, but the templates need IPv4: choose other --subnets", id)
		case d.Zone == "" && s.OwnerId != nil && *s.OwnerId != a.id:
			return nil, mistake("the account %s shares %s, so only that account can create a private zone for its VPC: name a zone of your account with --zone. "+
				"It must be public, or associated with %s", *s.OwnerId, id, vpc)
		}
		zones[aws.ToString(s.AvailabilityZone)] = true
	}
	if len(zones) < 3 {
		return nil, mistake("--subnets are only in %s: etcd needs three availability zones to survive the loss of one", strings.Join(slices.Sorted(maps.Keys(zones)), " and "))
	}
	return out.Subnets, nil
}

// checkNameFree prevents a new directory from replacing the stack of a cluster that runs.
func (a account) checkNameFree(ctx context.Context, name string) error {
	out, err := a.groups.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return fmt.Errorf("look for a group with the name %s: %w", name, err)
	}
	if len(out.AutoScalingGroups) > 0 {
		return mistake("the Auto Scaling group %s exists already in %s: choose another name, or use --update with the directory of that cluster", name, a.region)
	}
	return nil
}

// chooseDNSName sets the name for clients, and checks that the VPC can resolve it.
func (a account) chooseDNSName(ctx context.Context, d *cloudconfig.Deployment) error {
	if d.Zone == "" {
		d.DNSName = cmp.Or(d.DNSName, d.Name+".quorumd.internal")
		return a.checkPrivateDNS(ctx, d.VPC)
	}
	out, err := a.dns.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: &d.Zone})
	if err != nil {
		return a.readError("--zone", err)
	}
	hosted := cmp.Or(out.HostedZone, &dnstypes.HostedZone{})
	zone := strings.ToLower(strings.TrimSuffix(aws.ToString(hosted.Name), "."))
	if hosted.Config != nil && hosted.Config.PrivateZone {
		if !slices.ContainsFunc(out.VPCs, func(v dnstypes.VPC) bool { return aws.ToString(v.VPCId) == d.VPC }) {
			return mistake("%s cannot resolve the private zone %s: choose another --zone, or run: %s", d.VPC, zone,
				shell.Command("aws route53 associate-vpc-with-hosted-zone", "--hosted-zone-id", d.Zone, "--vpc", "VPCRegion="+a.region+",VPCId="+d.VPC))
		}
		if err := a.checkPrivateDNS(ctx, d.VPC); err != nil {
			return err
		}
	}
	d.DNSName = cmp.Or(d.DNSName, d.Name+"."+zone)
	if !strings.HasSuffix("."+d.DNSName, "."+zone) {
		return mistake("invalid --dns-name %q: must be a name in the zone %s, such as %s.%[2]s", d.DNSName, zone, d.Name)
	}
	// The agents would overwrite the addresses of another service.
	records, err := a.dns.ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: &d.Zone, StartRecordName: aws.String(d.DNSName + ".")})
	if err != nil {
		return a.readError("--zone", err)
	}
	for _, r := range records.ResourceRecordSets {
		if strings.EqualFold(aws.ToString(r.Name), d.DNSName+".") && slices.Contains([]dnstypes.RRType{dnstypes.RRTypeA, dnstypes.RRTypeAaaa, dnstypes.RRTypeCname}, r.Type) {
			return mistake("%s has a record of the type %s already: choose another --dns-name, or delete that record", d.DNSName, r.Type)
		}
	}
	return nil
}

// checkPrivateDNS checks the two attributes that a VPC needs to resolve the names of a private zone.
func (a account) checkPrivateDNS(ctx context.Context, vpc string) error {
	for _, attribute := range []struct {
		name ec2types.VpcAttributeName
		flag string
	}{{ec2types.VpcAttributeNameEnableDnsSupport, "--enable-dns-support"}, {ec2types.VpcAttributeNameEnableDnsHostnames, "--enable-dns-hostnames"}} {
		out, err := a.ec2.DescribeVpcAttribute(ctx, &ec2.DescribeVpcAttributeInput{VpcId: &vpc, Attribute: attribute.name})
		if err != nil {
			return a.readError("--vpc", err)
		}
		if on := cmp.Or(out.EnableDnsSupport, out.EnableDnsHostnames); on != nil && !aws.ToBool(on.Value) {
			return mistake("%s cannot resolve a private zone, because %s is off: name a public zone with --zone, or run: %s", vpc, attribute.name,
				shell.Command("aws ec2 modify-vpc-attribute", "--region", a.region, "--vpc-id", vpc, attribute.flag))
		}
	}
	return nil
}

// checkInstances checks that the key pair exists, and that the instance type fits the image.
func (a account) checkInstances(ctx context.Context, d cloudconfig.Deployment) error {
	if a.id != d.Account {
		return mistake("the cluster belongs to the account %s, but your credentials belong to %s", d.Account, a.id)
	}
	architecture, err := a.architectureOf(ctx, d.InstanceType)
	if err != nil {
		return err
	}
	if architecture != d.Architecture {
		return mistake("the instance type %s is for %s, but the image %s is for %s: choose another --instance-type", d.InstanceType, architecture, d.Image, d.Architecture)
	}
	if d.KeyPair == "" {
		return nil
	}
	if _, err := a.ec2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{KeyNames: []string{d.KeyPair}}); err != nil {
		return a.readError("--key-pair", err)
	}
	return nil
}

// checkLaunches refuses an instance type that the group could not launch.
func (a account) checkLaunches(ctx context.Context, d cloudconfig.Deployment) error {
	if err := a.checkOffered(ctx, d); err != nil {
		return err
	}
	return a.checkQuota(ctx, d)
}

// describeType returns an empty description if the region lacks the type.
func (a account) describeType(ctx context.Context, instanceType string) (none ec2types.InstanceTypeInfo, _ error) {
	out, err := a.ec2.DescribeInstanceTypes(ctx, &ec2.DescribeInstanceTypesInput{InstanceTypes: []ec2types.InstanceType{ec2types.InstanceType(instanceType)}})
	if err != nil {
		return none, a.readError("--instance-type", err)
	}
	if len(out.InstanceTypes) == 0 {
		return none, nil
	}
	return out.InstanceTypes[0], nil
}

// architectureOf returns x86_64 or arm64.
func (a account) architectureOf(ctx context.Context, instanceType string) (string, error) {
	t, err := a.describeType(ctx, instanceType)
	if err != nil {
		return "", err
	}
	for _, supported := range cmp.Or(t.ProcessorInfo, &ec2types.ProcessorInfo{}).SupportedArchitectures {
		if supported == ec2types.ArchitectureTypeX8664 || supported == ec2types.ArchitectureTypeArm64 {
			return string(supported), nil
		}
	}
	return "", mistake("%s has no instance type %s for x86_64 or arm64: choose another --instance-type", a.region, instanceType)
}
