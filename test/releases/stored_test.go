//go:build linux

package releases

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/test/world/etcdproc"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// readers contains the check for each name in a release's directory stored.
var readers = map[string]func(t *testing.T, path string){
	"full":        opensRecord,
	"waiting":     opensState,
	"recovered":   opensState,
	"status.json": opensStatus,
	"etcd.json":   opensKeys,
	"tag":         opensTag,
	"backups.zip": opensBackups,
	"test-ca.pem": opensCA,

	"static":        opensStatic,
	"srv":           opensSRV,
	"init-aws":      opensDeployment,
	"init-machines": opensDeployment,
	"log.zip":       opensLog,

	"records":               opensRecords,
	"kubeadm":               opensKubeadm,
	"late-log.zip":          opensLateLog,
	"replaced-ca.pem":       opensReplacedCA("init-machines/ca.pem"),
	"forgotten-ca.pem":      opensReplacedCA(),
	"twice-replaced-ca.pem": opensReplacedCA("forgotten-ca.pem"),

	"starts":            opensStarts,
	"restore":           opensRestore,
	"unfinished-ca.pem": opensReplacedCA("twice-replaced-ca.pem", "forgotten-ca.pem"),

	"notes":               opensNotes,
	"returns":             opensReturns,
	"breaks":              opensBreaks,
	"rollback":            opensRollback,
	"issued":              opensIssued,
	"drop-ins":            opensDropIns,
	"origin":              opensOrigin,
	"events":              opensEvents,
	"etcd-leaving.json":   opensKeys,
	"etcd-accepted.json":  opensKeys,
	"final-backup.json":   opensFinalBackup,
	"store":               opensStore,
	"encrypted":           opensEncrypted,
	"encrypted-zstd":      opensEncrypted,
	"tag-new":             opensNewTag,
	"tag-member":          opensMemberTag,
	"init-cloudformation": opensDeployment,
	"init-own-part":       opensDeployment,
	"restore-drop-leases": func(t *testing.T, dir string) { opensPlan(t, dir, true) },

	"safeguards":        opensSafeguards,
	"pulse":             opensPulse,
	"restore-test":      opensRestoreTest,
	"tag-volume":        opensVolumeTag,
	"ca-state":          opensCAState,
	"etcd-revoked.json": opensKeys,
	"etcd-trial.json":   opensKeys,
}

// TestStored checks that this checkout opens everything that a release has stored, and loses nothing.
func TestStored(t *testing.T) {
	for _, release := range released(t) {
		t.Run(release, func(t *testing.T) { opensAll(t, filepath.Join("testdata", release, "stored")) })
	}
}

func opensAll(t *testing.T, dir string) {
	for _, e := range must(os.ReadDir(dir))(t) {
		t.Run(e.Name(), func(t *testing.T) {
			if readers[e.Name()] == nil {
				t.Fatal("the table readers has no check for this sample")
			}
			readers[e.Name()](t, filepath.Join(dir, e.Name()))
		})
	}
}

// keepsAll checks that the JSON document now has every value of the document was.
func keepsAll(t *testing.T, was, now []byte) {
	t.Helper()
	kept := leaves(t, now)
	for path, want := range leaves(t, was) {
		if got := kept[path]; got != want && path != ".version" && want != "null" {
			t.Errorf("%s is %q, want %s", path, got, want)
		}
	}
}

// opensRecord loads a record and saves it again.
func opensRecord(t *testing.T, dir string) {
	again := record.Store{Dir: t.TempDir()}
	check(t, again.Save(must(record.Store{Dir: dir}.Load())(t)))
	keepsAll(t, must(os.ReadFile(filepath.Join(dir, "record.json")))(t), must(os.ReadFile(filepath.Join(again.Dir, "record.json")))(t))
}

// opensState also checks that the permit still lets etcd start after a reboot. Only the running agent reads the file
// cluster-name, so TestReleasedClusterNames in agent/daemon opens that file.
func opensState(t *testing.T, dir string) {
	opensRecord(t, dir)
	var permit struct {
		Machine struct {
			ID       string `json:"machine_id"`
			Product  string `json:"product_uuid"`
			AssetTag string `json:"asset_tag"`
		}
		Data string `json:"data_dir"`
	}
	check(t, json.Unmarshal(must(os.ReadFile(filepath.Join(dir, "etcd-allowed")))(t), &permit))
	s := record.Store{Dir: dir}
	r := must(s.Load())(t)
	check(t, s.EtcdAllowed(record.MachineID(permit.Machine), "a later boot", model.Data{Member: r.Member, Cluster: r.Cluster}))
	if got := s.AllowedDirs().Data; got != permit.Data {
		t.Errorf("the permit has the directory %q, want %q", got, permit.Data)
	}
}

func opensStatus(t *testing.T, file string) {
	was := must(os.ReadFile(file))(t)
	s := must(peer.Decode(was))(t)
	keepsAll(t, was, must(json.Marshal(s))(t))
}

// opensKeys writes the keys to a real etcd, and reads them as the agent does.
func opensKeys(t *testing.T, file string) {
	var keys []storedKey
	check(t, json.Unmarshal(must(os.ReadFile(file))(t), &keys))
	urls, ctx := etcdproc.Start(t, []string{"m"}, etcdproc.Options{}).ClientURLs(), t.Context()
	raw := must(processhosts.Client(urls...))(t)
	defer raw.Close()
	lease := must(raw.Grant(ctx, 3600))(t).ID
	for _, k := range keys {
		var options []clientv3.OpOption
		if k.Leased {
			options = append(options, clientv3.WithLease(lease))
		}
		must(raw.Put(ctx, keyPrefix+k.Key, k.Value, options...))(t)
	}
	client := must(etcd.New(etcd.Config{Cluster: processhosts.Group, Self: model.Self{Instance: "i-reader"}}))(t)
	defer client.Close()
	client.SetEndpoints(urls)
	locks, members := must(client.Locks(ctx))(t), must(client.Members(ctx))(t)
	stored := must(client.ReadEvents(ctx))(t)
	for _, k := range keys {
		if id, isEvent := strings.CutPrefix(k.Key, "events/"); isEvent {
			keepsEvents(t, []byte(k.Value), events.List{must(events.Decode(stored.Values[id]))(t)})
		} else if name, isRevoked := strings.CutPrefix(k.Key, "revoked/"); isRevoked {
			keepsAll(t, []byte(k.Value), must(json.Marshal(must(client.Revocations(ctx))(t)[name]))(t))
		} else if k.Key == "defaults" {
			if _, has, err := client.HasDefaults(ctx); err != nil || !has {
				t.Errorf("the key defaults is not understood: found %t, error %v", has, err)
			}
		} else if !shows(t, k, locks, members) {
			t.Errorf("the key %s with the value %s is missing from the locks %+v and the members %+v", k.Key, k.Value, locks, members)
		}
	}
}

// shows reports whether the agent has understood a key.
func shows(t *testing.T, k storedKey, locks []model.Lock, members model.MemberList) bool {
	parts := strings.Split(k.Key, "/")
	switch parts[0] {
	case "join":
		return members.Joins[k.Value] == model.InstanceID(parts[1])
	case "members":
		return members.Instances[must(model.ParseID[model.MemberID](parts[1]))(t)] == model.InstanceID(k.Value)
	case "recovered":
		i := slices.Index(members.Replaced, must(model.ParseID[model.ClusterID](parts[1]))(t))
		if i >= 0 && len(parts) == 3 && parts[2] == "accepted" {
			at, _ := time.Parse(time.RFC3339, k.Value) // it stays zero for the value "no"
			return members.Reports[i].Lasting && members.Reports[i].Accepted.Equal(at)
		}
		return i >= 0 && !members.Reports[i].Done.IsZero()
	case "events-changed":
		return members.EventsRevision != 0
	case "certificates":
		var want model.ClientCertificate
		check(t, json.Unmarshal([]byte(k.Value), &want))
		return slices.ContainsFunc(members.Certificates, func(c model.ClientCertificate) bool {
			return c.Name == parts[1] && c.Warn.Equal(want.Warn) && c.Expires.Equal(want.Expires) && c.CA == want.CA
		})
	case "lock":
		i := slices.IndexFunc(locks, func(l model.Lock) bool { return l.Group == parts[1] })
		return i >= 0 && lockShows(t, locks[i], parts[2:], k)
	}
	return false
}

func lockShows(t *testing.T, l model.Lock, name []string, k storedKey) bool {
	if name[0] == "defrag" {
		return slices.Contains(l.Defrags, model.DefragRequest{Instance: model.InstanceID(name[1]), Err: k.Value})
	}
	if name[0] == "restart" {
		return showsRestart(t, l, name[1], k.Value)
	}
	if name[0] == "trial" {
		return l.Trial.Instance == model.InstanceID(k.Value)
	}
	if name[0] == "leader-moves" {
		var want model.LeaderMoves
		check(t, json.Unmarshal([]byte(k.Value), &want))
		return l.Moves.Count == want.Count
	}
	if name[0] == "pause" {
		var want model.Pause
		check(t, json.Unmarshal([]byte(k.Value), &want))
		return l.Pause.Why == want.Why && l.Pause.Instance == want.Instance && l.Pause.Until.Equal(want.Until)
	}
	var v struct {
		model.Holder
		Slots int
	}
	check(t, json.Unmarshal([]byte(k.Value), &v))
	switch name[0] {
	case "slots":
		return l.Slots == v.Slots
	case "holders":
		return slices.ContainsFunc(l.Holders, func(h model.Holder) bool {
			h.Revision = 0
			return h == v.Holder
		})
	case "queue": // an entry without a lease belongs to a holder
		return k.Leased == slices.ContainsFunc(l.Queue, func(w model.Waiter) bool { return w.Instance == v.Instance && w.Reason == v.Reason })
	case "leaving":
		return slices.ContainsFunc(l.LeaveQueue, func(w model.Waiter) bool {
			return w.Instance == v.Instance && w.Reason == model.LockForLeave && w.Boot == v.Boot && w.Since.Equal(v.Since)
		})
	}
	// These keys only order the queue. Reading the lock fails if their values are invalid.
	return name[0] == "turn" || name[0] == "tail"
}

// storedCA is an SSM parameter that already contains a CA.
type storedCA string

func (s storedCA) Read(context.Context) (string, error) { return string(s), nil }
func (s storedCA) Create(context.Context, string) error { return errors.New("the CA already exists") }

func opensCA(t *testing.T, file string) { issueWith(t, file) }

// firstUse returns a time at which a stored CA is valid, however old the sample is.
func firstUse(ca *x509.Certificate) time.Time { return ca.NotBefore.Add(24 * time.Hour) }

// issueWith issues a certificate with the stored CA. No real cluster has ever trusted that CA.
func issueWith(t *testing.T, file string) (issuer.Change, tls.Certificate) {
	text, dir := must(os.ReadFile(file))(t), t.TempDir()
	ca := must(tls.X509KeyPair(text, text))(t).Leaf
	cfg := issuer.Config{
		CAFile: filepath.Join(dir, "ca.pem"), ServerFile: filepath.Join(dir, "server.pem"), PeerFile: filepath.Join(dir, "peer.pem"),
		Life: time.Hour, Address: net.IPv4(127, 0, 0, 1), Group: os.Getgid(), Store: storedCA(text),
		Member: func() bool { return false }, ClockOffset: func() time.Duration { return 0 },
	}
	node := issuer.New(cfg)
	check(t, node.Renew(t.Context(), firstUse(ca)))
	issued := must(tls.LoadX509KeyPair(cfg.PeerFile, cfg.PeerFile))(t)
	check(t, issued.Leaf.CheckSignatureFrom(ca))
	return node.Change(), issued
}
