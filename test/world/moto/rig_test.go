package moto_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/moto"
)

const (
	group, bucket               = "etcd", "backups"
	dataDevice                  = "/dev/xvdf"
	dnsName                     = "etcd.example.com"
	caParameter, imageParameter = "/etcd/ca", "/etcd/image"
)

// rig is an account in moto with a group of three instances, and the client of the first instance.
// The client has the generated IAM policy.
type rig struct {
	*moto.Server
	zone      string
	ids       []string
	client    *lifecycle.Client
	succeeded map[string]bool // the IAM actions of the client's successful calls
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRig(t *testing.T) *rig {
	r := &rig{Server: moto.Start(t), succeeded: map[string]bool{}}
	var err error
	r.zone, err = r.AddZone("example.com")
	must(t, err)
	image := r.boto(t, "ec2", "register_image", `{"Name":"Flatcar-stable-4081.2.0-hvm"}`, "ImageId")[0]
	r.boto(t, "ssm", "put_parameter", fmt.Sprintf(`{"Name":%q,"Value":%q,"Type":"String","DataType":"aws:ec2:image"}`, imageParameter, image), "Version")
	r.boto(t, "ec2", "create_launch_template", fmt.Sprintf(`{"LaunchTemplateName":"etcd","LaunchTemplateData":{"ImageId":%q,"InstanceType":"t3.small"}}`, image), "@")
	r.ids = r.addGroup(t, group)
	r.useRole(t)
	r.client = r.newClient(t, r.ids[0], "")
	return r
}

// newClient returns the client of an instance. device is the name of its data volume, or empty.
func (r *rig) newClient(t *testing.T, instance, device string) *lifecycle.Client {
	client, err := lifecycle.NewClient(t.Context(), lifecycle.ClientConfig{Instance: model.InstanceID(instance), Region: moto.Region,
		ImageParameter: imageParameter, DataDevice: device, Attempts: 1,
		Timeout: time.Minute, // moto loads each service during its first request
		Observe: func(service, operation, result string, _ time.Duration) {
			if result == lifecycle.ResultOK {
				r.succeeded[service+":"+operation] = true
			}
		}})
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// addGroup creates a group, and returns its three instances.
func (r *rig) addGroup(t *testing.T, name string) []string {
	t.Helper()
	r.boto(t, "autoscaling", "create_auto_scaling_group", fmt.Sprintf(`{"AutoScalingGroupName":%q,"MinSize":0,"MaxSize":5,"DesiredCapacity":3,
		"AvailabilityZones":["%sa"],"LaunchTemplate":{"LaunchTemplateName":"etcd","Version":"$Latest"}}`, name, moto.Region), "@")
	return r.boto(t, "autoscaling", "describe_auto_scaling_groups", fmt.Sprintf(`{"AutoScalingGroupNames":[%q]}`, name), "sort(AutoScalingGroups[0].Instances[].InstanceId)")
}

// useRole creates a role with the generated policy, and gives its credentials to the SDK.
func (r *rig) useRole(t *testing.T) {
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	role := r.boto(t, "iam", "create_role", fmt.Sprintf(`{"RoleName":"etcd","AssumeRolePolicyDocument":%q}`, trust), "Role.Arn")[0]
	r.setPolicy(t, r.statements(t))
	keys := r.boto(t, "sts", "assume_role", fmt.Sprintf(`{"RoleArn":%q,"RoleSessionName":%q}`, role, r.ids[0]), "Credentials.[AccessKeyId,SecretAccessKey,SessionToken]")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": keys[0], "AWS_SECRET_ACCESS_KEY": keys[1], "AWS_SESSION_TOKEN": keys[2], "AWS_ENDPOINT_URL": r.URL, "AWS_REGION": moto.Region,
		"AWS_CONFIG_FILE": "/nonexistent", "AWS_SHARED_CREDENTIALS_FILE": "/nonexistent", "AWS_PROFILE": "", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
}

// statement is a statement of an IAM policy.
type statement struct {
	Effect                      string
	Action, Resource, Condition json.RawMessage `json:",omitempty"`
}

// statements returns the policy that quorumd cloud-config generates. moto knows the resource of a
// request only in S3, so the statements for other services apply to all resources.
func (r *rig) statements(t *testing.T) []statement { return r.statementsWith(t, ", keep: 0") }

// statementsWith is like statements, with further keys in the section backup.
func (r *rig) statementsWith(t *testing.T, keys string) []statement {
	text, err := cloudconfig.Render(cloudconfig.IAM, cloudconfig.Options{Group: group, Region: moto.Region, Config: fmt.Appendf(nil,
		"backup: {url: 's3://%s/etcd'%s}\nendpoint: {name: %s, zone: %s}\nimage: {parameter: %s, read_template: true}\ncertificates: {ca: %s}\netcd: {volume: %s}\n",
		bucket, keys, dnsName, r.zone, imageParameter, caParameter, dataDevice)})
	must(t, err)
	var generated struct{ Statement []statement }
	must(t, json.Unmarshal(text, &generated))
	for i, s := range generated.Statement {
		if !strings.Contains(string(s.Resource), ":s3:::") {
			generated.Statement[i].Resource = json.RawMessage(`"*"`)
		}
	}
	return generated.Statement
}

// setPolicy replaces the role's policy.
func (r *rig) setPolicy(t *testing.T, all []statement) {
	text, err := json.Marshal(struct {
		Version   string
		Statement []statement
	}{"2012-10-17", all})
	must(t, err)
	r.boto(t, "iam", "put_role_policy", fmt.Sprintf(`{"RoleName":"etcd","PolicyName":"quorumd","PolicyDocument":%q}`, text), "@")
}

// boto makes a call as an operator with all permissions.
func (r *rig) boto(t *testing.T, service, method, arguments, query string) (values []string) {
	t.Helper()
	must(t, r.withoutIAM(t, func() (err error) {
		values, err = r.Boto(service, method, arguments, query)
		return err
	}))
	return values
}

// withoutIAM runs f. Only during this time, moto checks no signatures and no permissions.
func (r *rig) withoutIAM(t *testing.T, f func() error) error {
	t.Helper()
	r.allowUnchecked(t, "inf")
	defer r.allowUnchecked(t, "0")
	return f()
}

// allowUnchecked sets the number of requests that moto serves before it begins to check them.
func (r *rig) allowUnchecked(t *testing.T, requests string) {
	t.Helper()
	resp, err := http.Post(r.URL+"/moto-api/reset-auth", "text/plain", strings.NewReader(requests))
	must(t, err)
	must(t, resp.Body.Close())
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("moto-api/reset-auth: %s", resp.Status)
	}
}

// equal compares what boto3 reads with what quorumd has written or read.
func equal(t *testing.T, what string, boto []string, quorumd ...string) {
	t.Helper()
	if !slices.Equal(boto, quorumd) {
		t.Errorf("%s: boto3 reads %q, but quorumd has %q", what, boto, quorumd)
	}
}
