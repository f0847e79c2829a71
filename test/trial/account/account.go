// Package account creates and deletes the resources of a trial in a real AWS account.
//
// Each resource gets the trial's random name with the request that creates it: as a tag, or in its name, path or
// description. So the name alone finds all of them, also after the trial was killed, and the package keeps no list.
//
// The AWS CLI, which a deployment needs anyway, makes the requests to the services whose SDK quorumd does not use.
package account

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// tagKey is the tag whose value is the trial's name. The module refuses further tags that begin with "quorumd:".
const tagKey = "quorumd-trial"

// namePattern keeps the deletion away from each cluster that is no trial.
var namePattern = regexp.MustCompile(`^` + plan.Prefix + `[a-z0-9]{8}$`)

// Account implements [plan.Account].
type Account struct {
	// Pause is the time between two attempts. Each limit of time is a number of attempts.
	Pause time.Duration

	spec   plan.Spec
	ec2    *ec2.Client
	groups *autoscaling.Client
	dns    *route53.Client
	s3     *s3.Client
	ssm    *ssm.Client

	caller arn.ARN
	// zones are those of a new VPC.
	zones []string
	// loginGroup is the security group of the client and the nodes. client is an instance.
	loginGroup, client string
	// otherKeys are the KMS keys that need no second look.
	otherKeys map[string]bool
}

// New sends no request.
func New(s plan.Spec) *Account {
	return &Account{Pause: 5 * time.Second, spec: s, otherKeys: map[string]bool{}, ec2: ec2.NewFromConfig(s.AWS),
		groups: autoscaling.NewFromConfig(s.AWS), dns: route53.NewFromConfig(s.AWS), s3: s3.NewFromConfig(s.AWS), ssm: ssm.NewFromConfig(s.AWS)}
}

// identify checks the trial's name, and finds the account.
func (a *Account) identify(ctx context.Context) error {
	if !namePattern.MatchString(a.spec.Name) {
		return fmt.Errorf("%q is not the name of a trial, which is %s with eight letters or digits", a.spec.Name, plan.Prefix)
	}
	if a.caller.AccountID != "" {
		return nil
	}
	out, err := sts.NewFromConfig(a.spec.AWS).GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	if err != nil {
		return fmt.Errorf("check the credentials for AWS: %w", err)
	}
	a.caller, err = arn.Parse(aws.ToString(out.Arn))
	return err
}

func (a *Account) mailbox() string  { return a.spec.Name + "-mailbox" }
func (a *Account) rolePath() string { return "/" + a.spec.Name + "/" }

func (a *Account) backups() string {
	return cloudconfig.Deployment{Name: a.spec.Name, Account: a.caller.AccountID, Region: a.spec.AWS.Region}.Bucket()
}

// stack returns the name of the stack "base" or "group".
func (a *Account) stack(which string) string { return "quorumd-" + which + "-" + a.spec.Name }

// tags returns the tags for new resources of EC2.
func (a *Account) tags(kinds ...ec2types.ResourceType) (all []ec2types.TagSpecification) {
	for _, kind := range kinds {
		name := a.spec.Name
		if kind == ec2types.ResourceTypeInstance {
			name += plan.ClientSuffix
		}
		all = append(all, ec2types.TagSpecification{ResourceType: kind,
			Tags: []ec2types.Tag{{Key: aws.String(tagKey), Value: &a.spec.Name}, {Key: aws.String("Name"), Value: &name}}})
	}
	return all
}

func filter(name string, values ...string) []ec2types.Filter {
	return []ec2types.Filter{{Name: &name, Values: values}}
}

func (a *Account) tagged() []ec2types.Filter { return filter("tag:"+tagKey, a.spec.Name) }

func (a *Account) logf(format string, args ...any) {
	fmt.Fprintf(a.spec.Log, format+"\n", args...)
}

// pause reports whether the context has lasted.
func (a *Account) pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-time.After(a.Pause):
	}
	return ctx.Err() == nil
}

// tooEarly matches the errors of a request that names a resource which AWS has only just created.
var tooEarly = regexp.MustCompile(`\.NotFound|NoSuchBucket|NoSuchEntity|(?i:Invalid IAM Instance Profile|has no associated IAM Roles)`)

var errNotYet = errors.New("AWS has not completed a new resource")

// inOrder makes the requests up to the first failure. It repeats one that comes too early, for three minutes.
func (a *Account) inOrder(ctx context.Context, requests ...func() error) error {
	for _, request := range requests {
		err := request()
		for attempt := 0; err != nil && (errors.Is(err, errNotYet) || tooEarly.MatchString(err.Error())) && attempt < 36; attempt++ {
			a.pause(ctx) // after the end of the context, the request returns its error
			err = request()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// failure returns only the error of a request.
func failure[T any](_ T, err error) error { return err }
