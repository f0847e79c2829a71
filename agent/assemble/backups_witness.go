package assemble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/internal/replay"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
)

// This file tells the commands that read the stored log what it should contain, and which nodes can have the rest.

// noteUploaders saves which nodes upload the log, until ctx ends. It writes only when that changes.
func (n *node) noteUploaders(ctx context.Context) {
	var saved record.Uploaders
	var cluster model.ClusterID
	failing := false
	for n.cfg.Backup.Log.On() && n.awaitNextNote(ctx) {
		p := n.published()
		if p == nil || p.View.Record.Cluster == 0 {
			continue
		}
		if id := p.View.Record.Cluster; id != cluster {
			cluster, saved = id, n.store.LoadUploaders(id)
		}
		all := withReportedUploads(saved, p.View, p.Decision.LogRole)
		if maps.Equal(all, saved) {
			continue
		}
		err := n.store.SaveUploaders(cluster, all)
		if err == nil {
			saved = all
		} else if !failing {
			n.log.Warn("cannot save which nodes upload the log", "error", err)
		}
		failing = err != nil
	}
}

// uploadJitter is more than the error of a time that comes from another agent's report of an age.
const uploadJitter = 5 * time.Second

// withReportedUploads returns the saved uploaders, updated with this agent's role and the reports of the others.
func withReportedUploads(saved record.Uploaders, v model.View, own model.BackupRole) record.Uploaders {
	all := record.Uploaders{}
	for _, id := range v.Group.Value.Fleet() {
		was, report := saved[id], v.Peers[id]
		role, uploaded := report.Value.Log.Role, report.Value.Log.Uploaded
		if id == v.Self.Instance {
			role = own
		}
		last := uploaded.ReadAt(report.At).Current
		switch uploads := role == model.BackupsWorking; {
		case role == "": // this agent has no report of that one
		case uploads != was.Uploads:
			was = record.Uploader{Uploads: uploads, At: v.Now.UTC()}
		case !uploads && uploaded.Cluster == v.Record.Cluster && last.Sub(was.At) > uploadJitter: // while this agent was stopped
			was.At = last.UTC()
		}
		all[id] = was
	}
	if len(all) == 0 {
		return saved
	}
	return all
}

// CommandClient returns a client for a command, with the agent's certificates and password. It needs neither
// the agent nor etcd's unit.
func CommandClient(cfg config.Config) (*etcd.Client, error) {
	rec, err := record.Store{Dir: cfg.StateDir}.Load()
	urls := cfg.Etcd.Endpoints
	if len(urls) == 0 {
		urls = rec.Endpoints
	}
	if len(urls) == 0 {
		return nil, fmt.Errorf("find etcd's members: %w; run the command as root on a member, or set etcd.endpoints", cmp.Or(err, errors.New("this machine knows none")))
	}
	certs, err := member.NewCertSets(cfg.Etcd, nil)
	if err != nil {
		return nil, err
	}
	certs.Client.AddMemberURLs(urls...)
	client, err := etcd.New(etcd.Config{Cluster: cmp.Or(cfg.Cluster, "command"), Self: model.Self{Instance: "command"}, TLS: certs.Client,
		Username: cfg.Etcd.Username, PasswordFile: cfg.Etcd.PasswordFile})
	if err == nil {
		client.SetEndpoints(urls)
	}
	return client, err
}

// Witness returns what this machine knows about the cluster that uploads to backup.url.
func Witness(ctx context.Context, cfg config.Config) replay.Witness {
	state := record.Store{Dir: cfg.StateDir}
	rec, _ := state.Load() // ignore the errors, because the commands also work on other machines, and while etcd is down
	w := replay.Witness{Cluster: rec.Cluster, Every: cfg.Backup.Log.Every}
	if client, err := CommandClient(cfg); err == nil {
		defer client.Close()
		if id, revision, err := client.Revision(ctx); err == nil {
			w.Cluster, w.Now = id, model.LogPoint{Revision: revision, Time: time.Now()}
		}
	}
	if !mayHaveOwnStore(cfg) {
		return w
	}
	all := state.LoadUploaders(w.Cluster)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if u := all[id]; id == rec.Instance {
			w.Uploads = u.Uploads
		} else {
			w.Others = append(w.Others, replay.Node{Name: id, Uploads: u.Uploads, At: u.At})
		}
	}
	return w
}
