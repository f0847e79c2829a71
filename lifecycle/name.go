package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
)

// Name is a DNS name in a hosted zone of Route 53.
type Name struct {
	client     *Client
	name, zone string
	ttl        time.Duration
}

// Name returns a client that reads and writes the address record of a DNS name. zone is the id of
// the hosted zone, such as Z0123456789ABCDEFGHIJ.
func (c *Client) Name(name, zone string, ttl time.Duration) *Name {
	return &Name{c, strings.TrimSuffix(name, "."), zone, ttl}
}

// WriteName sets the addresses of the DNS name: either only IPv4 addresses or only IPv6 addresses.
// If the record already has these addresses, WriteName writes nothing. If the name belongs to
// another cluster that runs, WriteName returns [ErrNameInUse].
func (n *Name) WriteName(ctx context.Context, addresses []string) error {
	if len(addresses) == 0 {
		return fmt.Errorf("write the record of %s: no address", n.name)
	}
	addresses = slices.Sorted(slices.Values(addresses))
	kind, otherKind := types.RRTypeA, types.RRTypeAaaa
	if strings.Contains(addresses[0], ":") {
		kind, otherKind = otherKind, kind
	}
	present, ttl, err := n.read(ctx, kind)
	if err == nil && len(present) == 0 { // another cluster can use the name with the other kind of address
		present, ttl, err = n.read(ctx, otherKind)
	}
	if err != nil {
		return fmt.Errorf("read the record of %s: %w", n.name, err)
	}
	if ttl == int64(n.ttl.Seconds()) && slices.Equal(present, addresses) {
		return nil
	}
	if err = n.client.checkNameFree(ctx, present, addresses); err == nil {
		err = n.write(ctx, kind, addresses)
	}
	if err != nil {
		return fmt.Errorf("write the record of %s: %w", n.name, err)
	}
	return nil
}

// read returns the sorted addresses of the record, and its TTL in seconds. A missing record has no
// addresses. An alias is an error, because the agents write none and must not replace it.
func (n *Name) read(ctx context.Context, kind types.RRType) (addresses []string, ttl int64, err error) {
	out, err := call(ctx, n.client, serviceRoute53, "ListResourceRecordSets", n.client.route53.ListResourceRecordSets,
		&route53.ListResourceRecordSetsInput{HostedZoneId: &n.zone, StartRecordName: aws.String(n.name + "."), StartRecordType: kind, MaxItems: aws.Int32(1)})
	if err != nil {
		return nil, 0, err
	}
	for _, set := range out.ResourceRecordSets {
		// If this name has no record, Route 53 returns the next record of the zone.
		if !strings.EqualFold(aws.ToString(set.Name), n.name+".") || set.Type != kind {
			continue
		}
		if set.AliasTarget != nil {
			return nil, 0, fmt.Errorf("the name is an alias of %s; delete that record, or change endpoint.name", aws.ToString(set.AliasTarget.DNSName))
		}
		for _, r := range set.ResourceRecords {
			addresses = append(addresses, aws.ToString(r.Value))
		}
		ttl = aws.ToInt64(set.TTL)
	}
	slices.Sort(addresses)
	return addresses, ttl, nil
}

// write creates or replaces the record.
func (n *Name) write(ctx context.Context, kind types.RRType, addresses []string) error {
	set := &types.ResourceRecordSet{Name: aws.String(n.name + "."), Type: kind, TTL: aws.Int64(int64(n.ttl.Seconds()))}
	for _, address := range addresses {
		set.ResourceRecords = append(set.ResourceRecords, types.ResourceRecord{Value: &address})
	}
	out, err := call(ctx, n.client, serviceRoute53, "ChangeResourceRecordSets", n.client.route53.ChangeResourceRecordSets,
		&route53.ChangeResourceRecordSetsInput{HostedZoneId: &n.zone,
			ChangeBatch: &types.ChangeBatch{Changes: []types.Change{{Action: types.ChangeActionUpsert, ResourceRecordSet: set}}}})
	if err == nil && out.ChangeInfo == nil {
		err = malformed("no result")
	}
	return err
}
