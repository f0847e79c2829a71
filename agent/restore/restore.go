package assemble

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/policy"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// agentUnit is quorumd's own unit.
const agentUnit = "quorumd.service"

// RestoreOptions are the options of `quorumd restore`.
type RestoreOptions struct {
	Snapshot     string // path of the file
	NoChecksum   bool   // the file is a copy of etcd's database, which has no checksum
	OtherCluster bool   // allow a snapshot from another cluster
	// OthersStopped skips the check whether other instances can start the old cluster again.
	OthersStopped bool
	// Name and PeerURL describe the member. If they are empty, they come from instance metadata or
	// from etcd's unit.
	Name, PeerURL string
	// Unit and DataDir are etcd's unit and data directory on a machine without the agent. If they are
	// empty, the restore finds them itself, or refuses.
	Unit, DataDir string
}

// Restore is a planned restore of etcd on this node. PlanRestore prepares a new cluster from a
// snapshot, and Run creates it. PlanRejoin prepares this node to join a cluster that was restored
// on another node, and Rejoin joins the cluster. PlanRestore and PlanRejoin change nothing.
type Restore struct {
	Job      rebuild.Job
	Contents rebuild.Contents
	// Managed is set if quorumd's agent runs etcd on this machine.
	Managed bool
	// Unchecked is why Run could not check the health of the restored etcd, for example because of a
	// missing certificate. It is nil if etcd is healthy.
	Unchecked error

	cfg   config.Config
	conn  *units.Conn
	unit  *etcdUnit
	store record.Store
	aws   *lifecycle.Client // nil if Managed is false
	group policy.Group
	self  policy.Self
	// backups are the options with which the agent opens the backup store.
	backups backup.Options
	// memberURLs are the client URLs of the group's instances and of the members in the saved record.
	// Without the agent, they are the URLs of the members in the snapshot.
	memberURLs []string
}

// Close ends the connections.
func (r *Restore) Close() {
	if r.aws != nil {
		r.aws.Close()
	}
	r.conn.Close()
}

// PlanRestore checks whether the snapshot can be restored on this node now.
func PlanRestore(ctx context.Context, cfg config.Config, o RestoreOptions) (*Restore, error) {
	contents, err := rebuild.Describe(ctx, o.Snapshot, o.NoChecksum)
	if err != nil {
		return nil, err
	}
	path, err := filepath.Abs(o.Snapshot)
	if err != nil {
		return nil, err
	}
	r, err := openRestore(ctx, cfg, o)
	if err != nil {
		return nil, err
	}
	r.Contents = contents
	if err := r.plan(ctx, path, o); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// openRestore connects to systemd, and finds the name and the URLs of this node's member.
func openRestore(ctx context.Context, cfg config.Config, o RestoreOptions) (*Restore, error) {
	conn, err := units.Dial(ctx, units.Options{})
	if err != nil {
		return nil, err
	}
	r := &Restore{cfg: cfg, conn: conn, store: record.Store{Dir: cfg.StateDir}}
	r.unit = &etcdUnit{conn: conn, cfg: cfg.Etcd, store: r.store}
	if err := r.identify(ctx, o); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// identify finds out whether the agent manages this machine, and which member runs here. If the
// agent is installed, but has never run, the operator has installed the package only for this
// command.
func (r *Restore) identify(ctx context.Context, o RestoreOptions) error {
	agent, err := r.conn.State(ctx, agentUnit)
	if err != nil {
		return err
	}
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	r.Managed = agent.LoadState == units.LoadStateLoaded && (rec.Instance != "" || !agent.Stopped())
	if !r.Managed {
		return r.identifyByUnit(ctx, o)
	}
	if err = r.identifyInstance(ctx, rec); err != nil && rec.Instance == "" {
		err = fmt.Errorf("%w. If this machine is not in an Auto Scaling group, run 'systemctl disable --now quorumd', and repeat this command", err)
	}
	return err
}

// identifyInstance finds this node's instance id, its URLs and its group. For the requests to AWS,
// it uses the AWS and proxy settings of the agent's unit.
func (r *Restore) identifyInstance(ctx context.Context, rec policy.Record) error {
	if err := useAgentSettings(ctx, r.conn); err != nil {
		return err
	}
	metadata, err := lifecycle.NewMetadata(ctx, lifecycle.MetadataConfig{})
	if err != nil {
		return err
	}
	defer metadata.Close()
	id, err := metadata.Identity(ctx)
	if err != nil {
		return err
	}
	if r.aws, err = lifecycle.NewClient(ctx, lifecycle.ClientConfig{Instance: id.InstanceID, Region: id.Region, IPv6Only: id.PrivateIP.Is6(), Cluster: rec.Cluster}); err != nil {
		return err
	}
	host := id.PrivateIP.String()
	r.self = policy.Self{Instance: id.InstanceID, Address: host, PeerURL: r.cfg.Etcd.PeerURL(host), ClientURL: r.cfg.Etcd.ClientURL(host)}
	r.self.PeerURL, r.backups = rec.PeerURL(r.self), backup.Options{KMSKey: r.cfg.Backup.KMSKey, AES256: r.cfg.Backup.AES256,
		VirtualHosts: r.cfg.Backup.VirtualHosts, Credentials: r.aws.Credentials(), Region: id.Region, IPv6Only: id.PrivateIP.Is6()}
	if r.group, err = r.aws.Group(ctx); err != nil {
		return err
	}
	var ids []policy.InstanceID
	for _, i := range r.group.Instances {
		ids = append(ids, i.ID)
	}
	instances, err := r.aws.Instances(ctx, ids)
	for _, i := range instances {
		if i.Address != "" {
			r.memberURLs = append(r.memberURLs, r.cfg.Etcd.ClientURL(i.Address))
		}
	}
	r.memberURLs = append(r.memberURLs, rec.Endpoints...)
	return err
}

// plan checks everything that could prevent the restore, and prepares the job.
func (r *Restore) plan(ctx context.Context, path string, o RestoreOptions) error {
	version := &units.EtcdVersion{Unit: r.cfg.Etcd.Unit, Command: r.cfg.Etcd.VersionCommand, Services: r.conn}
	if installed, err := version.Version(ctx); err != nil {
		return fmt.Errorf("%w. For example, write this line to %s: etcd: {version_command: [/usr/bin/etcd, --version]}", err, config.DefaultPath)
	} else if rebuild.Newer(r.Contents.Version, installed) {
		return fmt.Errorf("the snapshot is from etcd %s, but etcd %s is installed: install the newer etcd first", r.Contents.Version, installed)
	}
	dirs, err := r.unit.etcdDirs().FindForStart(ctx)
	if err != nil {
		return err
	}
	if mount, err := r.unit.etcdDirs().MissingMount(ctx); err != nil {
		return err
	} else if mount != "" {
		return fmt.Errorf("the volume for etcd's data is not mounted: mount it, and repeat this command; to mount it, run: %s", shell.Command("systemctl start", mount))
	}
	if err := r.checkMounted(); err != nil {
		return err
	}
	r.Job = newCluster(dirs, r.self, "restored-"+rand.Text(), "restore")
	r.Job.Snapshot, r.Job.NoChecksum = path, o.NoChecksum
	if old, err := rebuild.Interrupted(dirs); err != nil {
		return err
	} else if old != nil && old.Snapshot == path {
		r.Job = *old // continue the interrupted restore
		return nil
	}
	if err := r.checkCluster(dirs); err != nil && !o.OtherCluster {
		return err
	}
	check := r.checkWithoutAgent
	if r.Managed {
		check = r.checkWithAgent
	}
	if err := check(ctx, o); err != nil {
		return err
	}
	return r.Job.CheckSpace()
}

// checkWithAgent returns an error if the old cluster still serves, or could start again.
func (r *Restore) checkWithAgent(ctx context.Context, o RestoreOptions) error {
	if err := r.checkLost(ctx); err != nil || o.OthersStopped {
		return err
	}
	return r.checkOthers(ctx)
}

// checkCluster returns an error if the snapshot contains none of the members that this node knows.
// Such a snapshot is probably from another cluster.
func (r *Restore) checkCluster(dirs datadir.Dirs) error {
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	known := []policy.MemberID{rec.Member}
	for _, v := range rec.Voters {
		known = append(known, v.Member)
	}
	if data, err := datadir.Inspect(dirs); err == nil { // ignore errors, because damaged data is a reason to restore
		known = append(known, data.Member)
	}
	slices.Sort(known)
	known = slices.DeleteFunc(slices.Compact(known), func(id policy.MemberID) bool { return id == 0 })
	if len(known) == 0 || slices.ContainsFunc(known, r.Contents.Has) {
		return nil
	}
	return fmt.Errorf("the snapshot has none of the members that this node knows (%s). The snapshot is from another cluster, or from before a restore or a recovery. To restore it anyway, use --other-cluster", strings.Trim(fmt.Sprint(known), "[]"))
}

// electionTime is longer than an election of etcd.
const electionTime = 10 * time.Second

// checkLost returns an error if a member responds, or if requests fail because of certificates or
// the password. The cluster may then be healthy. checkLost retries for 10 seconds (electionTime),
// because even a healthy cluster does not respond during an election.
func (r *Restore) checkLost(ctx context.Context) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	client.SetEndpoints(append(r.memberURLs, r.self.ClientURL))
	for until := time.Now().Add(electionTime); ; {
		list, err := client.Members(ctx)
		switch {
		case err == nil:
			return fmt.Errorf("cluster %s is healthy: a restore would replace its data with older data. If you want that, first run this on each other node: %s. "+
				"Then run this here: %s, and repeat this command with --others-stopped", list.Cluster, r.disableCommands(), r.stopCommand())
		case etcd.Classify(err) == etcd.Inconclusive:
			return fmt.Errorf("the cluster may be healthy, because its members reject this request: %w. Correct the certificates or the password in %s. If the cluster is lost, run this on all nodes first: %s",
				err, config.DefaultPath, r.stopCommand())
		case time.Now().After(until):
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

func (r *Restore) client() (*etcd.Client, error) {
	certs, err := r.certificates()
	if err != nil {
		return nil, err
	}
	return etcd.New(etcd.Config{Cluster: "restore", Self: r.self, TLS: certs.client, PeerTLS: certs.peer,
		Username: r.cfg.Etcd.Username, PasswordFile: r.cfg.Etcd.PasswordFile})
}

// Run restores the snapshot, starts etcd and waits until etcd serves. After an error, the operator
// can repeat the command, which then continues the restore.
func (r *Restore) Run(ctx context.Context, report func(string)) error {
	unlock, err := r.stop(ctx, report)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.unit.etcdDirs().Prepare(ctx, r.Job.Dirs); err != nil {
		return err
	}
	if err := rebuild.RunChild(ctx, r.Job, report); err != nil {
		return err
	}
	start := r.cfg.Etcd.Unit
	if r.Managed {
		start = agentUnit
		if err := r.prepareAgent(ctx, report); err != nil {
			return err
		}
	}
	unlock()
	report("starting " + start)
	if err := r.conn.ResetFailed(ctx, start); err != nil {
		return err
	}
	if err := r.conn.Start(ctx, start); err != nil {
		return err
	}
	report("waiting until etcd serves")
	return r.await(ctx)
}

// stop stops the agent and etcd. Until unlock is called, the agent cannot start again.
func (r *Restore) stop(ctx context.Context, report func(string)) (unlock func(), err error) {
	unlock = func() {}
	if r.Managed {
		report("stopping " + agentUnit)
		if err := r.conn.Stop(ctx, agentUnit); err != nil {
			return nil, err
		}
		lock, err := r.store.Lock()
		if err != nil {
			return nil, err
		}
		unlock = func() { _ = lock.Close() } // unlock can be called twice
	}
	report("stopping " + r.cfg.Etcd.Unit)
	if err := r.unit.Stop(ctx, policy.StopEtcd{Pause: !r.Managed}); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// prepareAgent writes the new cluster's id to the group's tag, and then saves the new member as
// this node's own. The agent starts etcd only after that, so the tag is correct before etcd serves.
func (r *Restore) prepareAgent(ctx context.Context, report func(string)) error {
	cluster, member, err := r.Job.IDs()
	if err != nil {
		return err
	}
	report("writing cluster " + cluster.String() + " to the tag of the Auto Scaling group")
	if err := r.replaceTag(ctx, cluster); err != nil {
		return err
	}
	// Continue even if the backup store is unavailable. The agent records the new cluster later, and
	// no node restores the old cluster's backup on its own after that.
	if err := r.recordSuccessor(ctx, cluster); err != nil {
		report("the backup store does not know yet that this cluster replaces the old one: " + err.Error())
	}
	// Continue even if the tag quorumd:member of this instance cannot be written. The agent writes
	// this tag later, and reports a missing permission.
	if err := r.aws.TagInstance(ctx, cluster); err != nil {
		report(err.Error())
	}
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	// If the member is adopted, etcd's unit still has its own settings, which the agent must keep.
	return r.store.Save(policy.Record{Instance: r.self.Instance, Member: member, Cluster: cluster, EtcdStarted: true, Adopted: rec.Adopted,
		Volume: datadir.Volume(r.Job.Dirs, r.store.Dir)})
}

// replaceTag writes the new cluster's id to the tags of all groups of the cluster, and waits
// until AWS returns the new id.
func (r *Restore) replaceTag(ctx context.Context, cluster policy.ClusterID) error {
	old, err := policy.ParseID[policy.ClusterID](cmp.Or(r.group.ClusterTag, cluster.String()))
	if err != nil {
		return fmt.Errorf("the group's tag %s is %q, which is not a cluster id: set it to the id of the old cluster, or to 1 if you do not know that id", lifecycle.ClusterTag, r.group.ClusterTag)
	}
	for {
		if err := r.aws.ReplaceTag(ctx, old, cluster); err != nil {
			return err
		}
		if g, err := r.aws.Group(ctx); err != nil || g.ClusterTag == cluster.String() {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}

// await waits until the new member serves. If this command cannot send requests to etcd, await only
// waits until etcd uses the new data, and sets r.Unchecked.
func (r *Restore) await(ctx context.Context) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		final, err := r.checkStarted(ctx, client)
		if final {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the data is restored in %s, but etcd does not serve it yet (%s): %w", r.Job.Dirs.Data, shell.Command("journalctl -u", r.cfg.Etcd.Unit), err)
		case <-time.After(time.Second):
		}
	}
}

// checkStarted returns an error if etcd does not serve the restored data. final is false if the
// result can still change.
func (r *Restore) checkStarted(ctx context.Context, client *etcd.Client) (final bool, err error) {
	unit, dir := r.cfg.Etcd.Unit, r.Job.Dirs.Data
	want, _, err := r.Job.IDs()
	if err != nil {
		return true, err
	}
	if s, err := r.conn.State(ctx, unit); err == nil && !r.Managed && s.Stopped() && s.JobID == 0 {
		return true, fmt.Errorf("the data is restored in %s, but etcd has exited: to see why, run: %s", dir, shell.Command("journalctl -u", unit))
	}
	h, err := policy.Health{}, errors.New(unit+" sets no client URL")
	if r.self.ClientURL != "" {
		h, err = client.Probe(ctx, r.self.ClientURL)
	}
	switch {
	case etcd.Classify(err) == etcd.Inconclusive:
		if runs, _ := datadir.InUse(dir); runs { // after an error, runs is false, and the caller retries
			r.Unchecked = err
			return true, nil
		}
		return false, err
	case err != nil:
		return false, err
	case h.Cluster != want:
		return true, r.stopWrongCluster(ctx, h.Cluster)
	case !h.Serves:
		return false, errors.New("the member has no leader")
	}
	return true, nil
}

// stopWrongCluster stops an etcd that has started without the restored data, because clients must
// not write to it. It returns an error that explains this.
func (r *Restore) stopWrongCluster(ctx context.Context, started policy.ClusterID) error {
	remedy := "repeat this command with --data-dir and --other-cluster"
	if r.Managed {
		remedy = "set etcd.data_dir in " + config.DefaultPath + ", and repeat this command with --other-cluster"
	}
	unlock, err := r.stop(ctx, func(string) {})
	if err == nil {
		unlock()
	}
	return errors.Join(fmt.Errorf("the data is restored in %s, but etcd uses another directory, and has started cluster %s. Keep etcd stopped. Find etcd's directory, then %s",
		r.Job.Dirs.Data, started, remedy), err)
}
