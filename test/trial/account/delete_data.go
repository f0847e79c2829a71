package account

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	ssmtypes "github.com/aws/aws-sdk-go-v2/service/ssm/types"
)

// This file finds and deletes what the agents write to: buckets, parameters and the zone.

func (a *Account) findBuckets(ctx context.Context) (names []string, err error) {
	for _, name := range []string{a.backups(), a.mailbox()} {
		_, unread := a.s3.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &name, ExpectedBucketOwner: &a.caller.AccountID})
		if unread == nil {
			names = append(names, name)
		} else if !errors.As(unread, new(*s3types.NotFound)) {
			err = unread
		}
	}
	return names, err
}

// removeBucket deletes each version and each marker. Incomplete uploads end with the bucket.
func (a *Account) removeBucket(ctx context.Context, name string) error {
	for {
		page, err := a.s3.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &name})
		if err != nil {
			return err
		}
		var objects []s3types.ObjectIdentifier // a page has at most the 1,000 that one request can delete
		for _, v := range page.Versions {
			objects = append(objects, s3types.ObjectIdentifier{Key: v.Key, VersionId: v.VersionId})
		}
		for _, m := range page.DeleteMarkers {
			objects = append(objects, s3types.ObjectIdentifier{Key: m.Key, VersionId: m.VersionId})
		}
		if objects == nil {
			return failure(a.s3.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: &name}))
		}
		out, err := a.s3.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &name, Delete: &s3types.Delete{Objects: objects}})
		if err != nil {
			return err
		}
		if len(out.Errors) > 0 {
			return fmt.Errorf("delete %s: %s: %s", aws.ToString(out.Errors[0].Key), aws.ToString(out.Errors[0].Code), aws.ToString(out.Errors[0].Message))
		}
	}
}

func (a *Account) findParameters(ctx context.Context) (names []string, err error) {
	in := &ssm.GetParametersByPathInput{Path: aws.String("/quorumd/" + a.spec.Name + "/"), Recursive: aws.Bool(true)}
	for pages := ssm.NewGetParametersByPathPaginator(a.ssm, in); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return names, err
		}
		names = append(names, each(page.Parameters, func(p ssmtypes.Parameter) *string { return p.Name })...)
	}
	return names, nil
}

func (a *Account) removeParameter(ctx context.Context, name string) error {
	return failure(a.ssm.DeleteParameter(ctx, &ssm.DeleteParameterInput{Name: &name}))
}

func (a *Account) findZones(ctx context.Context) ([]string, error) {
	name := a.spec.Name + ".quorumd.internal."
	out, err := a.dns.ListHostedZonesByName(ctx, &route53.ListHostedZonesByNameInput{DNSName: &name})
	if err != nil {
		return nil, err
	}
	// The list only begins at that name.
	ours := slices.DeleteFunc(out.HostedZones, func(z dnstypes.HostedZone) bool { return aws.ToString(z.Name) != name })
	return each(ours, func(z dnstypes.HostedZone) *string { return z.Id }), nil
}

func (a *Account) removeZone(ctx context.Context, id string) error {
	return failure(a.dns.DeleteHostedZone(ctx, &route53.DeleteHostedZoneInput{Id: &id}))
}

// findRecords returns the zones that have a record of the agents.
func (a *Account) findRecords(ctx context.Context) (ids []string, err error) {
	zones, err := a.findZones(ctx)
	for _, zone := range zones {
		changes, unread := a.recordDeletions(ctx, zone)
		if err = errors.Join(err, unread); changes != nil {
			ids = append(ids, zone)
		}
	}
	return ids, err
}

func (a *Account) removeRecords(ctx context.Context, zone string) error {
	changes, err := a.recordDeletions(ctx, zone)
	if changes == nil {
		return err
	}
	return failure(a.dns.ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{HostedZoneId: &zone, ChangeBatch: &dnstypes.ChangeBatch{Changes: changes}}))
}

func (a *Account) recordDeletions(ctx context.Context, zone string) (changes []dnstypes.Change, err error) {
	out, err := a.dns.ListResourceRecordSets(ctx, &route53.ListResourceRecordSetsInput{HostedZoneId: &zone})
	if err != nil {
		return nil, err
	}
	for _, r := range out.ResourceRecordSets {
		if r.Type != dnstypes.RRTypeSoa && r.Type != dnstypes.RRTypeNs {
			changes = append(changes, dnstypes.Change{Action: dnstypes.ChangeActionDelete, ResourceRecordSet: &r})
		}
	}
	return changes, nil
}
