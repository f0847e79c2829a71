//go:build terraform && linux

package terraform

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"
)

// network is a VPC whose subnets use its main route table.
type network struct {
	vpc, table *string
	subnets    []string
}

func (c cloud) newNetwork(t *testing.T, zones string) (n network) {
	t.Helper()
	ctx := t.Context()
	vpc, err := c.ec2.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	must(t, err)
	n.vpc = vpc.Vpc.VpcId
	_, err = c.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: n.vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: aws.Bool(true)}})
	must(t, err)
	for i, zone := range zones {
		out, err := c.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: n.vpc, CidrBlock: aws.String(fmt.Sprintf("10.0.%d.0/24", i)), AvailabilityZone: aws.String(region + string(zone))})
		must(t, err)
		n.subnets = append(n.subnets, *out.Subnet.SubnetId)
	}
	tables, err := c.ec2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: []ec2types.Filter{{Name: aws.String("vpc-id"), Values: []string{*n.vpc}}}})
	must(t, err)
	n.table = tables.RouteTables[0].RouteTableId
	return n
}

// init returns the command that writes the directory out.
func (n network) init() string {
	return "rm -rf out; bin/quorumd init etcd --dir out --vpc " + *n.vpc + " --subnets " + strings.Join(n.subnets, ",")
}

// warns runs a command that must succeed, and print one warning for each pattern. It returns the warnings.
func (r rig) warns(t *testing.T, line string, patterns ...string) []string {
	t.Helper()
	got := regexp.MustCompile(`(?m)^Warning: .*`).FindAllString(r.sh(t, line), -1)
	if !slices.EqualFunc(got, patterns, func(text, pattern string) bool { return regexp.MustCompile(pattern).MatchString(text) }) {
		t.Fatalf("%s: warnings (-patterns +got):\n%s", line, cmp.Diff(patterns, got))
	}
	return got
}

// withAWS returns a rig whose programs send all requests to a handler.
func (r rig) withAWS(t *testing.T, h http.Handler) rig {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	r.env, r.s3URL = []string{"AWS_ENDPOINT_URL=" + server.URL}, server.URL
	return r
}

// TestInitObstacles runs init in accounts in which a deployment cannot work, or possibly does not.
func TestInitObstacles(t *testing.T) {
	r, c := newRig(t).withAWS(t, withDiskKey(t, "alias/aws/ebs")), newCloud()
	ctx := t.Context()
	r.fails(t, c.newNetwork(t, "abe").init(), 2, "is in us-east-1e, which has no instance type m7i.large")

	n := c.newNetwork(t, "abc")
	r.fails(t, n.init()+" --instance-type m7i.xlarge", 2, "is 8: use --instance-type m7i.large,")
	r.warns(t, n.init(), "no default route leads out of subnet-.*, subnet-.*, subnet-")

	gateway, err := c.ec2.CreateInternetGateway(ctx, &ec2.CreateInternetGatewayInput{})
	must(t, err)
	_, err = c.ec2.CreateRoute(ctx, &ec2.CreateRouteInput{RouteTableId: n.table, DestinationCidrBlock: aws.String("0.0.0.0/0"), GatewayId: gateway.InternetGateway.InternetGatewayId})
	must(t, err)
	for _, s := range n.subnets[1:] {
		_, err = c.ec2.ModifySubnetAttribute(ctx, &ec2.ModifySubnetAttributeInput{SubnetId: &s, MapPublicIpOnLaunch: &ec2types.AttributeBooleanValue{Value: aws.Bool(true)}})
		must(t, err)
	}
	r.warns(t, n.init(), "route of "+n.subnets[0]+" leads to an internet gateway")

	t.Log("that subnet gets its own table with a NAT gateway, and then the advised endpoint")
	nat, err := c.ec2.CreateNatGateway(ctx, &ec2.CreateNatGatewayInput{SubnetId: &n.subnets[1]})
	must(t, err)
	own, err := c.ec2.CreateRouteTable(ctx, &ec2.CreateRouteTableInput{VpcId: n.vpc})
	must(t, err)
	_, err = c.ec2.AssociateRouteTable(ctx, &ec2.AssociateRouteTableInput{RouteTableId: own.RouteTable.RouteTableId, SubnetId: &n.subnets[0]})
	must(t, err)
	_, err = c.ec2.CreateRoute(ctx, &ec2.CreateRouteInput{RouteTableId: own.RouteTable.RouteTableId, DestinationCidrBlock: aws.String("0.0.0.0/0"), NatGatewayId: nat.NatGateway.NatGatewayId})
	must(t, err)
	_, command, _ := strings.Cut(r.warns(t, n.init(), "gateway endpoint for S3")[0], "run: ")
	r.warns(t, command+"\n"+n.init())

	t.Log("another account owns the subnets, and the account has its own key for disks")
	shared := r.withAWS(t, replacing(t, "<ownerId>123456789012<", "<ownerId>210987654321<"))
	shared.fails(t, n.init(), 2, "the account 210987654321 shares")
	r.withAWS(t, withDiskKey(t, "arn:aws:kms:us-east-1:123456789012:key/1234")).warns(t, n.init(), "key/1234.*AWSServiceRoleForAutoScaling")

	t.Log("an earlier cluster has left its bucket, its parameter and its zone")
	r.warns(t, "aws s3 mb s3://quorumd-etcd-123456789012-"+region+"\n"+n.init(), "the bucket .* exists already")
	ssm(t, "PutParameter", parameter{Name: imageParameter, Value: oldFlatcar, Type: "String"})
	r.sh(t, "aws route53 create-hosted-zone --name etcd.quorumd.internal --caller-reference 1 --hosted-zone-config Comment=old,PrivateZone=true --vpc VPCRegion="+region+",VPCId="+*n.vpc)
	r.fails(t, n.init(), 2, imageParameter+" and the private zone etcd.quorumd.internal")
	r.warns(t, n.init()+" --format cloudformation", "CreateBackupBucket=false", "unless that belongs to the stack")

	t.Log("the operator has only the permissions that release 636d9e95 needed")
	r.withAWS(t, oldPermissions(t)).warns(t, n.init(), "ec2:DescribeInstanceTypeOfferings", "servicequotas:GetServiceQuota", "s3:ListBucket", "ssm:GetParameter",
		"route53:ListHostedZonesByVPC", "ec2:DescribeRouteTables", "ec2:GetEbsDefaultKmsKeyId")
}

// action returns the action of a request whose body is a form. The body stays readable.
func action(req *http.Request) string {
	body, _ := io.ReadAll(req.Body) // moto rejects an incomplete request
	req.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body))
	return form.Get("Action")
}

// withDiskKey adds the default key for EBS and a quota of 8 vCPUs, which moto lacks.
func withDiskKey(t *testing.T, key string) http.HandlerFunc {
	proxy := motoProxy(t)
	return func(w http.ResponseWriter, req *http.Request) {
		switch {
		case strings.HasSuffix(req.Header.Get("X-Amz-Target"), ".GetServiceQuota"):
			fmt.Fprint(w, `{"Quota": {"Value": 8.0}}`)
		case action(req) == "GetEbsDefaultKmsKeyId":
			fmt.Fprint(w, "<GetEbsDefaultKmsKeyIdResponse><kmsKeyId>"+key+"</kmsKeyId></GetEbsDefaultKmsKeyIdResponse>")
		default:
			proxy.ServeHTTP(w, req)
		}
	}
}

// oldPermissions denies each request that init of release 636d9e95 did not send.
func oldPermissions(t *testing.T) http.HandlerFunc {
	proxy := motoProxy(t)
	allowed := []string{"GetCallerIdentity", "DescribeSubnets", "DescribeAutoScalingGroups", "DescribeVpcAttribute", "DescribeImages", "DescribeInstanceTypes"}
	return func(w http.ResponseWriter, req *http.Request) {
		if slices.Contains(allowed, action(req)) {
			proxy.ServeHTTP(w, req)
			return
		}
		http.Error(w, "<Response><Errors><Error><Code>UnauthorizedOperation</Code></Error></Errors></Response>", http.StatusForbidden)
	}
}
