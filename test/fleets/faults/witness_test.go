//go:build faults && linux

package faults

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// witnessSuites returns fleets whose group loses its cluster tag, or gets an older one. New nodes
// must learn about the cluster from the other witnesses: the backup store, the tags of instances, the
// CA's parameter and other groups.
func witnessSuites() []suite {
	return []suite{
		{name: "the cluster tag changed at zero", cfg: zeroSoon, size: 1, waits: true, core: true, scenarios: []scenario{
			{name: "the tag deleted", within: 2 * time.Minute, run: tagDeleted},
			{name: "the tag reset to an older cluster", within: 3 * time.Minute, run: tagReset},
		}},
		{name: "the cluster tag deleted, and a store without cluster names", cfg: zeroSoon, size: 1, waits: true, scenarios: []scenario{
			{name: "backups of one cluster", within: 2 * time.Minute, run: tagDeletedUnnamedStore},
			{name: "backups of a cluster and its successor", within: 3 * time.Minute, run: func(w *world) error {
				w.zeroAndBack()
				return tagDeletedUnnamedStore(w)
			}},
		}},
		{name: "the cluster tag deleted, and no key ever written", cfg: zeroSoon, fresh: true, waits: true, scenarios: []scenario{
			{name: "the final backup restored", within: 2 * time.Minute, run: tagDeletedWithoutKeys},
		}},
		{name: "the cluster tag deleted, and no backups", size: 1, waits: true, scenarios: []scenario{
			{name: "the only member detached", within: 2 * time.Minute, blind: true, run: tagDeletedDetached},
		}},
		{name: "the cluster tag deleted, and only the CA left", cfg: onlyCA, size: 1, waits: true, scenarios: []scenario{
			{name: "bootstrap --fresh --discard", within: 2 * time.Minute, run: tagDeletedWithCA},
			{name: "the CA deleted instead of the tag", within: 2 * time.Minute, run: caDeleted},
		}},
		{name: "a first attempt that fails", cfg: onlyCA, fresh: true, waits: true, scenarios: []scenario{
			{name: "the quota holds two of three instances", within: 3 * time.Minute, blind: true, run: failedFirstAttempt},
		}},
		{name: "the same cluster name in two groups", cfg: namedCluster, size: 1, waits: true, scenarios: []scenario{
			{name: "the second group has another launch template", within: 2 * time.Minute, run: sameClusterName},
		}},
	}
}

// onlyCA makes the agents issue certificates, and make no backups.
func onlyCA(c *processhosts.Config) {
	longHooks(c) // an agent without certificates sends no heartbeats
	c.Security = processhosts.Security{Clients: true, ClientCerts: true, Peers: true, Issued: time.Hour}
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_LIFECYCLE_ZERO_WAIT="+zeroWait.String())
}

func namedCluster(c *processhosts.Config) {
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_CLUSTER=payments")
}

// loseTags deletes the cluster tag of the empty group, as `terraform apply` can. It also makes EC2
// forget the terminated instances with their tags, as EC2 does after an hour.
func (w *world) loseTags() {
	must(w.Cloud.DeleteTag(processhosts.Group, lifecycle.ClusterTag))
	w.Cloud.ForgetTerminated()
}

// clusterTag returns the value of a group's cluster tag, or "" if the group has none.
func (w *world) clusterTag(group string) string {
	g, _ := w.Cloud.Group(group)
	for _, tag := range g.Tags {
		if tag.Key == lifecycle.ClusterTag {
			return tag.Value
		}
	}
	return ""
}

// tagDeleted deletes the tag at zero. The new node must restore the final backup on its own.
func tagDeleted(w *world) error {
	old := w.scaleToZero()
	w.loseTags()
	w.scaleToOne()
	must(w.awaitAllKeys())
	return errors.Join(w.awaitSuccessor(old), w.awaitTag(processhosts.Group))
}

// tagReset sets the tag to the id of the previous cluster, which also has a final backup. The new
// node must restore the final backup of the newest cluster.
func tagReset(w *world) error {
	first := w.zeroAndBack()
	must(w.awaitWrites(w.writer.Acked() + 5))
	second := w.scaleToZero()
	must(w.Cloud.SetTag(processhosts.Group, lifecycle.ClusterTag, first.String()))
	w.scaleToOne()
	must(w.awaitAllKeys())
	return errors.Join(w.awaitSuccessor(second), w.awaitTag(processhosts.Group))
}

// tagDeletedUnnamedStore deletes the tag at zero. The store does not say to which cluster name its
// backups belong, so the new node must wait until an operator runs quorumd recover.
func tagDeletedUnnamedStore(w *world) error {
	old := w.scaleToZero()
	w.loseTags()
	w.dropClusterNames()
	h := w.scaleToOne()
	must(w.awaitOperatorNeeded(h, namesRecover))
	get(w.command(h, "recover", "--yes"))
	must(w.awaitAllKeys())
	return w.awaitSuccessor(old)
}

// tagDeletedWithoutKeys deletes the tag of a cluster to which no client has ever written. The new
// node must restore its final backup, too.
func tagDeletedWithoutKeys(w *world) error {
	w.writer.Stop()
	w.states.close() // the watcher writes a key to find out whether etcd accepts writes
	must(w.Launch(1))
	get(w.Settle(w.ctx))
	old := w.scaleToZero()
	w.loseTags()
	w.states = watchStates(w.Fleet)
	w.startWriter()
	w.scaleToOne()
	return w.awaitSuccessor(old)
}

// tagDeletedDetached detaches the only member, deletes the tag, and launches a new instance. The
// member's agent is stopped, so only the instance's own tag shows that the cluster exists. The new
// node may wait or join, but must not start a second cluster.
func tagDeletedDetached(w *world) error {
	member, cluster := w.onlyHost(processhosts.Group), w.clusterID()
	must(w.await("the tag of the member's instance", func() error {
		if inst, _ := w.Cloud.Instance(member.ID); inst.Tags[lifecycle.MemberTag] == "" {
			return fmt.Errorf("the tags are %v", inst.Tags)
		}
		return nil
	}))
	must(member.Machine().StopUnit(w.ctx, processhosts.AgentUnit))
	must(w.Cloud.DetachInstances(processhosts.Group, []string{member.ID}, true))
	must(w.Cloud.DeleteTag(processhosts.Group, lifecycle.ClusterTag))
	h := w.scaleToOne()
	// A node writes the id of a new cluster to the tag before it starts this cluster.
	noOther := func() error {
		if tag := w.clusterTag(processhosts.Group); tag != "" && !strings.HasPrefix(tag, cluster.String()) {
			return fmt.Errorf("the group's tag names cluster %s, while cluster %s serves on %s", tag, cluster, member.ID)
		}
		return nil
	}
	must(w.awaitWhile(h.ID+" to find the cluster", noOther, func() error {
		if w.clusterTag(processhosts.Group) != "" {
			return nil
		}
		return w.advises(h, member.ID+"|"+cluster.String())
	}))
	must(fleetcheck.StaysTrue(w.ctx, 5*time.Second, noOther))
	must(member.Machine().StartUnit(processhosts.AgentUnit))
	return w.Cloud.AttachInstances(processhosts.Group, []string{member.ID})
}

// tagDeletedWithCA deletes the tag of a cluster without backups. The CA's parameter shows that a
// cluster has existed, so only an operator can request an empty one.
func tagDeletedWithCA(w *world) error {
	w.scaleToZero()
	w.loseTags()
	h := w.scaleToOne()
	must(w.awaitOperatorNeeded(h, namesRemedy))
	return w.discard(h)
}

// failedFirstAttempt deletes a group whose two instances have created the CA. The next group must start without an
// operator. After its cluster has served, the same CA must prevent an empty one.
func failedFirstAttempt(w *world) error {
	w.Cloud.RefuseLaunches(fakeaws.QuotaExceeded, 2)
	must(w.Launch(3))
	must(w.await("two machines", func() error {
		if n := len(w.Hosts()); n != 2 {
			return fmt.Errorf("the fleet has %d", n)
		}
		return nil
	}))
	for _, h := range w.Hosts() {
		must(w.awaitReason(h.ID, string(model.AwaitCapacity)))
	}
	ca, created := w.Cloud.Parameter(processhosts.CAParameter), time.Now()
	must(w.Cloud.DeleteGroup(processhosts.Group, true))
	must(w.await("the end of the group", func() error {
		// The CA must be older than the next instance, and a certificate has only whole seconds.
		if _, exists := w.Cloud.Group(processhosts.Group); exists || time.Since(created) < time.Second {
			return errors.New("it exists, or the CA is too new")
		}
		return nil
	}))
	w.Cloud.RefuseLaunches("", 0)
	must(w.Launch(1))
	get(w.Settle(w.ctx))
	if ca == "" || w.Cloud.Parameter(processhosts.CAParameter) != ca {
		return errors.New("the cluster does not use the CA of the first attempt")
	}
	return tagDeletedWithCA(w)
}

// discard requests an empty cluster, and starts a writer that does not expect the old writes.
func (w *world) discard(h *processhosts.Host) error {
	w.startWriter()
	_, err := w.command(h, "bootstrap", "--fresh", "--discard", "--yes")
	return err
}

var advisesTagDeletion = regexp.MustCompile(`(?im)^.*((delete|remove) the (group's |cluster )?tag|delete-tags).*$`)

// caDeleted deletes the CA's parameter at zero. The new node cannot get certificates. No message may
// advise deleting the tag, because the tag is then the only witness.
func caDeleted(w *world) error {
	ca := w.Cloud.Parameter(processhosts.CAParameter)
	w.scaleToZero()
	w.Cloud.SetParameter(processhosts.CAParameter, "")
	h := w.scaleToOne()
	must(w.awaitAdvice(h, "(?i)parameter"))
	status, _ := w.command(h, "status", "--verbose") // fails, because there is no cluster
	if line := advisesTagDeletion.FindString(status + string(get(os.ReadFile(h.Logs.Agent)))); line != "" {
		return fmt.Errorf("a message advises deleting the tag: %s", line)
	}
	must(startsNothing(h))
	w.Cloud.SetParameter(processhosts.CAParameter, ca)
	must(w.awaitWhile(h.ID+" to ask for an operator", func() error { return startsNothing(h) }, func() error { return w.advises(h, namesRemedy) }))
	return w.discard(h)
}

// sameClusterName adds a group whose agents have the same cluster name in their configuration. No
// tag and no launch template connects the groups, so only the agents of the first group know that.
func sameClusterName(w *world) error {
	must(w.awaitTag(processhosts.Group))
	must(w.AddSeparateGroup(processhosts.SeparateGroup{Name: "second"}))
	h := w.onlyHost("second")
	idle := func() error { return startsNothing(h) }
	must(w.awaitWhile(h.ID+" to report the first group", idle, func() error { return w.reasonGiven(h.ID, string(model.SecondGroup)) }))
	must(fleetcheck.StaysTrue(w.ctx, 5*time.Second, idle))
	if tag := w.clusterTag("second"); tag != "" {
		return fmt.Errorf("the tag of the second group names cluster %s, want no tag", tag)
	}
	return w.Cloud.DeleteGroup("second", true)
}
