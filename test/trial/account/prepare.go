package account

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
)

// clientImage names the newest Amazon Linux. It has the AWS CLI, and does not fail together with the system of the nodes.
const clientImage = "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64"

// clientScript is the client's user data, for a region and a bucket. A new role takes some seconds to work.
const clientScript = `#!/bin/sh
until aws s3 cp --only-show-errors --region %[1]s s3://%[2]s/client /usr/local/bin/trial-client; do sleep 5; done
chmod +x /usr/local/bin/trial-client
systemd-run --unit trial-client -p StandardOutput=journal+console -p StandardError=journal+console /usr/local/bin/trial-client %[1]s %[2]s
`

// Prepare implements [plan.Account].
func (a *Account) Prepare(ctx context.Context) (bucket string, err error) {
	for _, part := range []struct {
		what   string
		create func(context.Context) error
	}{{"role", a.createRole}, {"bucket", a.createMailbox}, {"network", a.createNetwork}, {"login", a.createLogin}, {"instance", a.launchClient}} {
		a.logf("preparing the client's %s", part.what)
		if err := part.create(ctx); err != nil {
			return "", fmt.Errorf("create the client's %s: %w", part.what, err)
		}
	}
	return a.mailbox(), nil
}

func (a *Account) createRole(ctx context.Context) error {
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:ListBucket","s3:GetObject","s3:PutObject","s3:DeleteObject"],`+
		`"Resource":["%s","%[1]s/*"]}]}`, "arn:"+a.caller.Partition+":s3:::"+a.mailbox())
	iam := func(args ...string) func() error {
		return func() error { return failure(a.cli(ctx, append([]string{"iam"}, args...)...)) }
	}
	name := a.spec.Name
	return a.inOrder(ctx,
		iam("create-role", "--role-name", name, "--path", a.rolePath(), "--assume-role-policy-document", trust),
		iam("put-role-policy", "--role-name", name, "--policy-name", "mailbox", "--policy-document", policy),
		iam("create-instance-profile", "--instance-profile-name", name, "--path", a.rolePath()),
		iam("add-role-to-instance-profile", "--instance-profile-name", name, "--role-name", name))
}

// createMailbox creates the bucket, and uploads the client's program.
func (a *Account) createMailbox(ctx context.Context) error {
	in := &s3.CreateBucketInput{Bucket: aws.String(a.mailbox())}
	if region := a.spec.AWS.Region; region != "us-east-1" { // S3 refuses the name of that region
		in.CreateBucketConfiguration = &s3types.CreateBucketConfiguration{LocationConstraint: s3types.BucketLocationConstraint(region)}
	}
	return a.inOrder(ctx, func() error { return failure(a.s3.CreateBucket(ctx, in)) }, func() error {
		program, err := os.Open(a.spec.Client)
		if err != nil {
			return err
		}
		defer program.Close()
		return failure(a.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: in.Bucket, Key: aws.String("client"), Body: program, ExpectedBucketOwner: &a.caller.AccountID}))
	})
}

// createNetwork creates a VPC unless the trial has one. Public addresses cost less than a NAT gateway, and are ready at once.
func (a *Account) createNetwork(ctx context.Context) error {
	if a.spec.VPC != "" {
		return nil
	}
	created, err := a.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16"), TagSpecifications: a.tags(ec2types.ResourceTypeVpc)})
	if err != nil {
		return err
	}
	out, err := a.ec2.CreateInternetGateway(ctx, &ec2.CreateInternetGatewayInput{TagSpecifications: a.tags(ec2types.ResourceTypeInternetGateway)})
	if err != nil {
		return err
	}
	vpc, gateway, on := created.Vpc.VpcId, out.InternetGateway.InternetGatewayId, &ec2types.AttributeBooleanValue{Value: aws.Bool(true)}
	requests := []func() error{
		func() error {
			return failure(a.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: vpc, EnableDnsHostnames: on}))
		},
		func() error {
			return failure(a.ec2.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{VpcId: vpc, InternetGatewayId: gateway}))
		},
		func() error { // the main table ends with its VPC
			out, err := a.ec2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: filter("vpc-id", *vpc)})
			if err != nil {
				return err
			}
			if len(out.RouteTables) == 0 {
				return errNotYet
			}
			return failure(a.ec2.CreateRoute(ctx, &ec2.CreateRouteInput{RouteTableId: out.RouteTables[0].RouteTableId, DestinationCidrBlock: aws.String("0.0.0.0/0"), GatewayId: gateway}))
		},
	}
	a.spec.VPC = *vpc
	for i, zone := range a.zones {
		requests = append(requests, func() error {
			out, err := a.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: vpc, AvailabilityZone: &zone,
				CidrBlock: aws.String(fmt.Sprintf("10.0.%d.0/24", i)), TagSpecifications: a.tags(ec2types.ResourceTypeSubnet)})
			if err == nil {
				a.spec.Subnets = append(a.spec.Subnets, *out.Subnet.SubnetId)
			}
			return err
		}, func() error {
			return failure(a.ec2.ModifySubnetAttribute(ctx, &ec2.ModifySubnetAttributeInput{SubnetId: &a.spec.Subnets[i], MapPublicIpOnLaunch: on}))
		})
	}
	return a.inOrder(ctx, requests...)
}

// createLogin creates the key pair, and a security group whose machines reach each other's port for SSH. The deployment
// has such a group, too, but prints it only after a success.
func (a *Account) createLogin(ctx context.Context) error {
	return a.inOrder(ctx, func() error {
		return failure(a.ec2.ImportKeyPair(ctx, &ec2.ImportKeyPairInput{KeyName: &a.spec.Name, PublicKeyMaterial: []byte(a.spec.PublicKey),
			TagSpecifications: a.tags(ec2types.ResourceTypeKeyPair)}))
	}, func() error {
		out, err := a.ec2.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{GroupName: &a.spec.Name, VpcId: &a.spec.VPC,
			Description: aws.String("SSH from the client of the trial"), TagSpecifications: a.tags(ec2types.ResourceTypeSecurityGroup)})
		if err == nil {
			a.loginGroup = *out.GroupId
		}
		return err
	}, func() error {
		return failure(a.ec2.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: &a.loginGroup, IpPermissions: []ec2types.IpPermission{{
			IpProtocol: aws.String("tcp"), FromPort: aws.Int32(22), ToPort: aws.Int32(22), UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: &a.loginGroup}}}}}))
	})
}

// launchClient returns when the instance runs. It has the type of the nodes, which the zone is known to offer.
func (a *Account) launchClient(ctx context.Context) error {
	image, err := a.ssm.GetParameter(ctx, &ssm.GetParameterInput{Name: aws.String(clientImage)})
	if err != nil {
		return err
	}
	return a.inOrder(ctx, func() error {
		out, err := a.ec2.RunInstances(ctx, &ec2.RunInstancesInput{
			MinCount: aws.Int32(1), MaxCount: aws.Int32(1), ImageId: image.Parameter.Value, InstanceType: ec2types.InstanceType(a.spec.InstanceType),
			SubnetId: &a.spec.Subnets[0], SecurityGroupIds: []string{a.loginGroup}, IamInstanceProfile: &ec2types.IamInstanceProfileSpecification{Name: &a.spec.Name},
			MetadataOptions: &ec2types.InstanceMetadataOptionsRequest{HttpTokens: ec2types.HttpTokensStateRequired},
			BlockDeviceMappings: []ec2types.BlockDeviceMapping{{DeviceName: aws.String("/dev/xvda"),
				Ebs: &ec2types.EbsBlockDevice{VolumeSize: aws.Int32(10), Encrypted: aws.Bool(true), DeleteOnTermination: aws.Bool(true)}}},
			UserData:          aws.String(base64.StdEncoding.EncodeToString(fmt.Appendf(nil, clientScript, a.spec.AWS.Region, a.mailbox()))),
			TagSpecifications: a.tags(ec2types.ResourceTypeInstance, ec2types.ResourceTypeVolume)})
		if err == nil {
			a.client = *out.Instances[0].InstanceId
		}
		return err
	}, func() error {
		found, err := a.instances(ctx, filter("instance-id", a.client))
		switch {
		case err != nil:
			return err
		case len(found) == 0 || found[0].State.Name == ec2types.InstanceStateNamePending:
			return errNotYet
		case found[0].StateReason != nil && found[0].State.Name != ec2types.InstanceStateNameRunning:
			return errors.New(aws.ToString(found[0].StateReason.Message))
		}
		return nil
	})
}
