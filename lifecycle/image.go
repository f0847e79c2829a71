package lifecycle

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/quorumd/quorumd/agent/model"
)

// TemplatePermission is the one of [Permissions] that only [Client.Template] needs.
const TemplatePermission = model.TemplatePermission

// Template reads the version of the launch template that the group uses for new instances, and the
// image in this version. The result is zero if the group uses a launch configuration. If the
// template gets the image from an SSM parameter other than ClientConfig.ImageParameter, the result
// contains no image. With ClientConfig.SkipTemplate, the result has only the image in that parameter.
func (c *Client) Template(ctx context.Context) (model.Template, error) {
	if c.cfg.SkipTemplate {
		return c.withImage(ctx, model.Template{}, "resolve:ssm:"+c.cfg.ImageParameter)
	}
	group, err := c.groupName(ctx)
	if err != nil {
		return model.Template{}, fmt.Errorf("read launch template: %w", err)
	}
	out, err := call(ctx, c, serviceAutoScaling, "DescribeAutoScalingGroups", c.asg.DescribeAutoScalingGroups,
		&autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{group}})
	if err != nil || len(out.AutoScalingGroups) != 1 {
		return model.Template{}, err
	}
	spec := templateOf(&out.AutoScalingGroups[0])
	if spec == nil {
		return model.Template{}, nil
	}
	version := cmp.Or(aws.ToString(spec.Version), "$Default")
	found, err := call(ctx, c, serviceEC2, "DescribeLaunchTemplateVersions", c.ec2.DescribeLaunchTemplateVersions,
		&ec2.DescribeLaunchTemplateVersionsInput{LaunchTemplateId: spec.LaunchTemplateId, Versions: []string{version}})
	if err != nil {
		return model.Template{}, fmt.Errorf("read launch template: %w", err)
	}
	if len(found.LaunchTemplateVersions) != 1 {
		return model.Template{}, nil
	}
	v := found.LaunchTemplateVersions[0]
	t := model.Template{Version: int(aws.ToInt64(v.VersionNumber)), Created: aws.ToTime(v.CreateTime)}
	var image string
	if v.LaunchTemplateData != nil {
		image = aws.ToString(v.LaunchTemplateData.ImageId)
	}
	return c.withImage(ctx, t, image)
}

// withImage adds the image to a template. image is the template's ImageId.
func (c *Client) withImage(ctx context.Context, t model.Template, image string) (_ model.Template, err error) {
	if p := c.cfg.ImageParameter; p != "" && image == "resolve:ssm:"+p {
		if image, err = c.Parameter(p, "").readImage(ctx); err != nil {
			return model.Template{}, err
		}
	}
	if strings.HasPrefix(image, "ami-") {
		t.Image, err = c.image(ctx, image)
	}
	return t, err
}

// image reads whether an image exists, and when the image was created.
func (c *Client) image(ctx context.Context, id string) (model.Image, error) {
	found, err := c.images(ctx, &ec2.DescribeImagesInput{ImageIds: []string{id}})
	switch {
	case hasCode(err, "InvalidAMIID.NotFound"), hasCode(err, "InvalidAMIID.Unavailable"):
		return model.Image{ID: id, Gone: true}, nil
	case err != nil:
		return model.Image{}, fmt.Errorf("read image %s: %w", id, err)
	case len(found) == 0: // EC2 returns the error only when no instance uses the image
		return model.Image{ID: id, Gone: true}, nil
	}
	created, err := time.Parse(time.RFC3339, aws.ToString(found[0].CreationDate))
	if err != nil {
		return model.Image{}, fmt.Errorf("read image %s: %w", id, malformed("creation date: %v", err))
	}
	return model.Image{ID: id, Created: created}, nil
}

// templateOf returns the launch template of a group, or nil.
func templateOf(a *types.AutoScalingGroup) *types.LaunchTemplateSpecification {
	if m := a.MixedInstancesPolicy; m != nil && m.LaunchTemplate != nil {
		return m.LaunchTemplate.LaunchTemplateSpecification
	}
	return a.LaunchTemplate
}
