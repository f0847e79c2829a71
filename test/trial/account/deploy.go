package account

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

func (a *Account) usesTerraform() bool { return a.spec.Format == string(cloudconfig.Terraform) }

// path returns a path in the directory that init writes.
func (a *Account) path(name string) string { return filepath.Join(a.spec.Dir, a.spec.Name, name) }

func (a *Account) init(ctx context.Context, flags ...string) error {
	return a.run(ctx, a.spec.Quorumd, append([]string{"init", a.spec.Name, "--dir", a.path("")}, flags...)...)
}

func (a *Account) terraform(ctx context.Context, command string, flags ...string) error {
	return a.run(ctx, "terraform", append([]string{"-chdir=" + a.path(""), command, "-no-color"}, flags...)...)
}

// Deploy implements [plan.Account]. It changes no file of init, and sets only variables that the manual describes.
func (a *Account) Deploy(ctx context.Context) (endpoint string, err error) {
	s := a.spec
	err = a.init(ctx, "--format", s.Format, "--system", s.System, "--region", s.AWS.Region, "--vpc", s.VPC, "--subnets", strings.Join(s.Subnets, ","),
		"--instance-type", s.InstanceType, "--binary", s.Agent, "--key-pair", s.Name, "--encrypt-backups")
	if err == nil && a.usesTerraform() {
		err = a.prepareTerraform(ctx)
	}
	if err == nil {
		err = a.apply(ctx)
	}
	if err != nil {
		return "", err
	}
	group, err := a.result(ctx, "client_security_group", "ClientSecurityGroup")
	if err != nil {
		return "", err
	}
	if _, err := a.ec2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: &a.client, Groups: []string{a.loginGroup, group}}); err != nil {
		return "", fmt.Errorf("attach the security group for clients: %w", err)
	}
	return a.result(ctx, "endpoint", "Endpoint")
}

// prepareTerraform marks the resources whose names Terraform chooses. With CloudFormation, the stacks know them.
func (a *Account) prepareTerraform(ctx context.Context) error {
	variables, err := json.Marshal(map[string]any{"tags": map[string]string{tagKey: a.spec.Name}, "role_path": a.rolePath(), "security_groups": []string{a.loginGroup}})
	if err == nil {
		err = os.WriteFile(a.path("terraform.tfvars.json"), variables, 0o644)
	}
	if err != nil {
		return err
	}
	return a.terraform(ctx, "init")
}

func (a *Account) apply(ctx context.Context) error {
	if a.usesTerraform() {
		return a.terraform(ctx, "apply", "-auto-approve")
	}
	return a.run(ctx, a.path(cloudconfig.DeployScript), "SecurityGroups="+a.loginGroup)
}

// withStackEvents adds the reasons to an error, because the AWS CLI says only that the deletion of a stack has failed.
func (a *Account) withStackEvents(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	for _, stack := range []string{a.stack("base"), a.stack("group")} {
		events, unread := a.output(ctx, "aws", "cloudformation", "describe-stack-events", "--stack-name", stack, "--output", "text",
			"--query", "reverse(StackEvents[?ends_with(ResourceStatus, 'FAILED')].[Timestamp, LogicalResourceId, ResourceStatus, ResourceStatusReason])")
		if unread != nil && !strings.Contains(unread.Error(), "does not exist") {
			err = errors.Join(err, unread)
		} else if events != "" {
			err = fmt.Errorf("%w\nFailures in the stack %s:\n%s", err, stack, events)
		}
	}
	return err
}

// result returns an output of the deployment, which has another name in each format.
func (a *Account) result(ctx context.Context, inTerraform, inStack string) (value string, err error) {
	if a.usesTerraform() {
		value, err = a.output(ctx, "terraform", "-chdir="+a.path(""), "output", "-raw", inTerraform)
	} else {
		var words []string
		words, err = a.cli(ctx, "cloudformation", "describe-stacks", "--stack-name", a.stack("group"), "--query", "Stacks[0].Outputs[?OutputKey=='"+inStack+"'].OutputValue")
		value = strings.Join(words, "")
	}
	if err == nil && value == "" {
		err = fmt.Errorf("the deployment has no output %s", inStack)
	}
	return value, err
}

// Update implements [plan.Account].
func (a *Account) Update(ctx context.Context) error {
	if err := a.init(ctx, "--update", "--disk-size", "51"); err != nil {
		return err
	}
	return a.apply(ctx)
}

// DeleteGroup deletes the group as the manual does, so that its members leave one after another.
func (a *Account) DeleteGroup(ctx context.Context) error {
	if a.usesTerraform() {
		const unprotected = "resource \"aws_autoscaling_group\" \"etcd\" {\n  lifecycle { prevent_destroy = false }\n}\n"
		if err := os.WriteFile(a.path("module/destroy_override.tf"), []byte(unprotected), 0o644); err != nil {
			return err
		}
		return a.terraform(ctx, "destroy", "-auto-approve", "-target", "module.cluster.aws_autoscaling_group.etcd")
	}
	// The stack has the security group for clients, which AWS does not delete while an instance has it.
	_, err := a.ec2.ModifyInstanceAttribute(ctx, &ec2.ModifyInstanceAttributeInput{InstanceId: &a.client, Groups: []string{a.loginGroup}})
	if err == nil {
		err = a.run(ctx, "aws", "cloudformation", "delete-stack", "--stack-name", a.stack("group"))
	}
	if err != nil {
		return err
	}
	return a.withStackEvents(ctx, a.run(ctx, "aws", "cloudformation", "wait", "stack-delete-complete", "--stack-name", a.stack("group")))
}
