package account

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// kind is a kind of resource. find returns only those of the trial, and also those whose deletion has not ended.
type kind struct {
	name   string
	find   func(context.Context) (ids []string, err error)
	remove func(ctx context.Context, id string) error
}

// phase has kinds whose deletion can begin together, and how often to try. An attempt takes at least [Account.Pause].
type phase struct {
	attempts int
	kinds    []kind
}

// phases returns the order of the deletion.
func (a *Account) phases() []phase {
	return []phase{
		// What costs most comes first. The agents and a stack could also create something again.
		{120, []kind{{"Auto Scaling group", a.findGroup, a.removeGroup}, {"instance", a.findInstances, a.removeInstance}, a.stackKind("group")}},
		// A stack cannot delete a zone that has the agents' record.
		{60, []kind{{"volume", a.findVolumes, a.removeVolume}, {"records of the zone", a.findRecords, a.removeRecords}, a.stackKind("base")}},
		{24, []kind{{"bucket", a.findBuckets, a.removeBucket}, {"SSM parameter", a.findParameters, a.removeParameter}, {"zone", a.findZones, a.removeZone},
			{"launch template", a.findTemplates, a.removeTemplate}, {"key pair", a.findKeyPairs, a.removeKeyPair},
			{"instance profile", a.findProfiles, a.removeProfile}, {"role", a.findRoles, a.removeRole}, {"KMS key", a.findKeys, a.removeKey}}},
		// The network interface of a terminated instance can last for some minutes.
		{60, []kind{{"security group", a.findSecurityGroups, a.removeSecurityGroup}, {"subnet", a.findSubnets, a.removeSubnet},
			{"internet gateway", a.findGateways, a.removeGateway}, {"VPC", a.findVPCs, a.removeVPC}}},
	}
}

// Delete implements [plan.Account]. What cannot be deleted does not keep it from the rest.
func (a *Account) Delete(ctx context.Context) (left []string, err error) {
	if err := a.identify(ctx); err != nil {
		return nil, err
	}
	// In the wrong region, the trial would find only its roles and its zone.
	_, err = a.s3.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: aws.String(a.mailbox())})
	if answer := (*awshttp.ResponseError)(nil); errors.As(err, &answer) && answer.HTTPStatusCode() == http.StatusMovedPermanently {
		return nil, fmt.Errorf("the trial has not run in %s: use --region %s", a.spec.AWS.Region, answer.Response.Header.Get("X-Amz-Bucket-Region"))
	}
	// AWS lists a resource only some time after its creation, and a later phase can free an earlier one. So only a further
	// round that finds nothing shows that all is gone.
	const rounds = 3
	for round := range rounds {
		var busy bool
		left = nil
		for _, p := range a.phases() {
			if round > 0 {
				p.attempts /= 4
			}
			stuck, found := a.empty(ctx, p)
			left, busy = append(left, stuck...), busy || found
		}
		if round > 0 && !busy || !a.pause(ctx) {
			break
		}
	}
	if len(left) > 0 {
		return left, a.withStackEvents(ctx, errors.New("not everything is deleted"))
	}
	return nil, nil
}

// hopeless matches the errors after which a further attempt would fail, too.
var hopeless = regexp.MustCompile(`AccessDenied|UnauthorizedOperation|Forbidden|ExpiredToken|RequestExpired|refresh cached credentials|executable file not found`)

// empty deletes the resources of a phase until it finds none. It returns those of its last look, each with the obstacle, and
// whether it has found any at all.
func (a *Account) empty(ctx context.Context, p phase) (left []string, found bool) {
	var logged []string
	for attempt := 1; ; attempt++ {
		var hope bool
		left = nil
		note := func(what string, err error) {
			if err != nil {
				what += ": " + err.Error()
			}
			left, hope = append(left, what), hope || err == nil || !hopeless.MatchString(err.Error())
		}
		for _, k := range p.kinds {
			ids, err := k.find(ctx)
			if err != nil {
				note("possibly "+k.name+", for which the search has failed", err)
			}
			for _, id := range ids {
				what := k.name + " " + id
				if found = true; !slices.Contains(logged, what) {
					logged = append(logged, what)
					a.logf("deleting %s", what)
				}
				note(what, k.remove(ctx, id))
			}
		}
		if !hope || attempt >= p.attempts || !a.pause(ctx) {
			return left, found
		}
	}
}

// each returns a text for each item.
func each[T any](items []T, text func(T) *string) (all []string) {
	for _, item := range items {
		all = append(all, *text(item))
	}
	return all
}
