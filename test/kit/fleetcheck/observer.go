package fleetcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Observer checks all groups of the Cloud, and the etcd on their instances. All groups share one
// etcd cluster, except those passed to Exclude. An Observer is safe for concurrent use.
type Observer struct {
	Machines
	Cloud *fakeaws.Cloud
	// ClusterName is part of the lock's keys.
	ClusterName string

	excluded sync.Map // the keys are the groups for which Exclude was called

	mu         sync.Mutex
	clusterID  uint64 // id of the first cluster seen; any other id is an error
	violations []error
	watches    bool              // whether Watch was called
	checked    int               // number of checked events
	stopped    bool              // whether StopChecks was called
	excused    map[string]bool   // instances for which Excuse was called
	kept       map[string]uint64 // member id of each instance when the fleet last settled
	renewed    map[string]bool   // instances for which ExpectNewMember was called
}

// Instances returns the instances of all groups, in any state. The instances of each group are
// sorted by age.
func (o *Observer) Instances() []fakeaws.Instance {
	all, _ := o.allGroups()
	return all
}

// allGroups returns the instances of all groups, and the sum of the desired capacities.
func (o *Observer) allGroups() (all []fakeaws.Instance, desired int) {
	for _, g := range o.Groups() {
		all = append(all, g.Instances...)
		desired += g.Desired
	}
	return all, desired
}

// Endpoints returns the client URLs of etcd on all running machines.
func (o *Observer) Endpoints() (urls []string) {
	for _, inst := range o.Cloud.Instances() {
		if inst.State == fakeaws.Running && !o.Excluded(inst.Group) {
			urls = append(urls, o.ClientURL(inst))
		}
	}
	slices.Sort(urls)
	return urls
}

// Members returns the member list from a linearizable read.
func (o *Observer) Members(ctx context.Context) (Members, error) {
	endpoints := o.Endpoints()
	if len(endpoints) == 0 {
		return nil, errors.New("no machine runs")
	}
	client, err := o.Client(endpoints...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	resp, err := client.MemberList(ctx)
	if err != nil {
		return nil, err
	}
	members := Members{}
	for _, m := range resp.Members {
		name := m.Name
		if name == "" {
			name = unstarted + o.instanceAt(m.PeerURLs)
		}
		if members[name] != nil {
			return nil, fmt.Errorf("the member list contains two members with the name %s", name)
		}
		members[name] = m
	}
	return members, nil
}

// unstarted is a prefix for members whose etcd has never run. Such a member has no name in etcd, so
// Members names it after its instance, for example "unstarted-i-1".
const unstarted = "unstarted-"

// instanceAt returns the id of the instance whose address is in one of these peer URLs. If no
// instance has such an address, it returns the URLs.
func (o *Observer) instanceAt(urls []string) string {
	for _, inst := range o.Cloud.Instances() {
		at := func(peerURL string) bool {
			u, err := url.Parse(peerURL)
			return err == nil && u.Hostname() == inst.PrivateIP.String()
		}
		if inst.State != fakeaws.Terminated && slices.ContainsFunc(urls, at) {
			return inst.ID
		}
	}
	return strings.Join(urls, ",")
}

// Leader returns the id of the instance whose member reports itself as the leader.
func (o *Observer) Leader(ctx context.Context) (string, error) {
	last := errors.New("no machine runs")
	for _, inst := range o.Instances() {
		s, err := o.status(ctx, inst)
		switch {
		case err != nil:
			last = fmt.Errorf("%s: %w", inst.ID, err)
		case s.Leader == s.Header.MemberId && s.Leader != 0:
			return inst.ID, nil
		default:
			last = errors.New("no member reports that it is the leader")
		}
	}
	return "", last
}

func (o *Observer) status(ctx context.Context, inst fakeaws.Instance) (*clientv3.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	url := o.ClientURL(inst)
	client, err := o.Client(url)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Status(ctx, url)
}

// Settled returns the members if the fleet has settled, and otherwise an error. In a settled fleet,
// each group has its desired capacity in service. Exactly these instances are the voters of one
// cluster with one leader, and the machine of each instance is healthy.
func (o *Observer) Settled(ctx context.Context) (Members, error) {
	instances, desired := o.allGroups()
	if len(instances) != desired {
		return nil, fmt.Errorf("the groups have %d instances, want %d", len(instances), desired)
	}
	for _, inst := range instances {
		if inst.Lifecycle != fakeaws.LifecycleInService {
			return nil, fmt.Errorf("%s is in the lifecycle state %s", inst.ID, inst.Lifecycle)
		}
	}
	members, err := o.Members(ctx)
	if err != nil {
		return nil, err
	}
	leaders := map[uint64]bool{}
	for _, inst := range instances {
		if !members.Votes(inst.ID) || len(members) != len(instances) {
			return nil, fmt.Errorf("the members are %s, but the instances in service are %s", members, ids(instances))
		}
		leader, err := o.checkMember(ctx, inst, members[inst.ID].ID)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", inst.ID, err)
		}
		leaders[leader] = true
	}
	if len(leaders) != 1 {
		return nil, fmt.Errorf("members see different leaders: %x", slices.Collect(maps.Keys(leaders)))
	}
	return members, nil
}

// Settle waits until Settled succeeds, and returns the members. Settle fails when ctx ends, or as
// soon as Violations returns an error.
func (o *Observer) Settle(ctx context.Context) (Members, error) {
	var members Members
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := Until(ctx, 100*time.Millisecond, "the fleet to settle", func(ctx context.Context) (err error) {
		if err := o.Violations(); err != nil {
			stop(err) // a violation is permanent, so waiting does not help
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		members, err = o.Settled(ctx)
		return errors.Join(err, o.upToDate())
	})
	if err == nil {
		err = errors.Join(o.Violations(), o.compareMembers(members)) // Settled may have found new violations
	}
	return members, err
}

// compareMembers checks that each instance has the same member as when the fleet last settled, or a
// new member if ExpectNewMember was called for the instance.
func (o *Observer) compareMembers(members Members) (err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	now := map[string]uint64{}
	for id, m := range members {
		now[id] = m.ID
		if was := o.kept[id]; was != 0 && (was != m.ID) != o.renewed[id] {
			want := "the same member"
			if o.renewed[id] {
				want = "a new member"
			}
			err = errors.Join(err, fmt.Errorf("%s had the member %x and now has the member %x, want %s", id, was, m.ID, want))
		}
	}
	o.kept, o.renewed = now, nil
	return err
}

// ExpectNewMember declares that an instance must join again as a new member. Call ExpectNewMember
// if the instance has lost its data, or if its member was removed.
func (o *Observer) ExpectNewMember(instance string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.renewed == nil {
		o.renewed = map[string]bool{}
	}
	o.renewed[instance] = true
}

// checkMember checks one member and its machine. It returns the leader that the member reports.
func (o *Observer) checkMember(ctx context.Context, inst fakeaws.Instance, id uint64) (leader uint64, err error) {
	s, err := o.status(ctx, inst)
	if err != nil {
		return 0, err
	}
	if s.Header.MemberId != id || s.Leader == 0 || len(s.Errors) > 0 {
		return 0, fmt.Errorf("etcd reports the member id %x, the leader %x and the errors %q; the member list contains the id %x", s.Header.MemberId, s.Leader, s.Errors, id)
	}
	if err := o.CheckCluster(s.Header.ClusterId); err != nil {
		return 0, err
	}
	return s.Leader, o.CheckMachine(ctx, inst)
}

// CheckCluster returns an error if id belongs to a second cluster. Violations then also returns
// this error.
func (o *Observer) CheckCluster(id uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.clusterID == 0 {
		o.clusterID = id
	}
	if o.clusterID == id {
		return nil
	}
	err := fmt.Errorf("cluster %x exists in addition to cluster %x", id, o.clusterID)
	o.violations = append(o.violations, err)
	return err
}

// Examine returns an error if a second cluster exists, or if an acknowledged write is lost. Call it
// after a timeout, because a slow machine can explain the timeout, but not these two errors.
// Examine ignores members that do not respond.
func (o *Observer) Examine(w *Writer) (found error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, inst := range o.Instances() {
		if s, err := o.status(ctx, inst); err == nil {
			found = errors.Join(found, o.CheckCluster(s.Header.ClusterId))
		}
	}
	client, err := o.Client(o.Endpoints()...)
	if err != nil {
		return found
	}
	defer client.Close()
	var lost *LostError
	if errors.As(w.Check(ctx, client), &lost) {
		found = errors.Join(found, lost)
	}
	return found
}

// AllowNewCluster declares that the current cluster is lost, and that a new cluster is allowed to
// replace it.
func (o *Observer) AllowNewCluster() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.clusterID, o.kept = 0, nil
}

// Cluster returns the id of the cluster, or 0 if no member has reported an id yet.
func (o *Observer) Cluster() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.clusterID
}

func ids(instances []fakeaws.Instance) (ids []string) {
	for _, inst := range instances {
		ids = append(ids, inst.ID)
	}
	return ids
}
