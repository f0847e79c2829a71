package etcd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func withPassword(t *testing.T, user, pw string) func(*Config) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(file, []byte(pw+"\n"), 0o600))
	return func(c *Config) { c.Username, c.PasswordFile = user, file }
}

func TestAuth(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a", "i-b"}, etcdproc.Options{Args: []string{"--auth-token-ttl", "2"}})
	m := cl.Member("i-a")
	ctx := t.Context()
	good := clientOf(t, m, cl.ClientURLs(), withPassword(t, "root", "secret"))
	// etcd ignores the password until authentication is enabled.
	cluster := clusterID(t, good)

	enableAuth(t, m, "secret", map[string]string{"root": "root"}, "")
	must(t, good.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	must(t, good.ReleaseLock(ctx, 0, lockOf(t, good).Holders[0].Revision))
	good.timing.renew = 500 * time.Millisecond
	_, stop := queued(t, good, model.LockForLeave)
	for _, m := range cl.Members() {
		wantServing(t, good, m)
	}
	// The tokens expire after 2 s, and the client must log in again.
	end := time.Now().Add(4 * time.Second)
	eventually(t, "the tokens have expired", func() bool { return time.Now().After(end) })
	for _, m := range cl.Members() {
		wantServing(t, good, m)
	}
	if l := lockOf(t, good); len(l.LeaveQueue) != 1 {
		t.Errorf("the queue of leaving nodes is %+v, want one entry", l.LeaveQueue)
	}
	must(t, stop())

	wrong := clientOf(t, m, cl.ClientURLs(), withPassword(t, "root", "guessed"))
	anonymous := clientOf(t, m, cl.ClientURLs())
	for what, err := range map[string]error{
		"probe with a wrong password": errOf(wrong.Probe(ctx, m.ClientURL)), "read the lock with a wrong password": errOf(wrong.Lock(ctx)),
		"probe without a password": errOf(anonymous.Probe(ctx, m.ClientURL)), "read the members without a password": errOf(anonymous.Members(ctx)),
	} {
		wantClass(t, what, err, Inconclusive)
	}
}

// TestPasswordFiles logs in with files as editors save them. The user bom has a password that was
// taken from such a file byte by byte, which has worked with earlier releases.
func TestPasswordFiles(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, ctx := cl.Member("i-a"), testContext(t)
	// No user changes after enableAuth, which makes etcd commit. Between such a change and its next
	// commit, etcd 3.5 can read another user as it was before it got its role.
	setup := admin(t, m)
	must(t, errOf(setup.UserAdd(ctx, "bom", "\ufeffsecret")))
	must(t, errOf(setup.UserGrantRole(ctx, "bom", "root")))
	enableAuth(t, m, "secret", map[string]string{"root": "root"}, "")
	for _, tt := range []struct{ user, file, refusal string }{
		{"root", "\ufeffsecret\r", ""},
		{"root", "secret\n# changed in May", ""},
		{"bom", "\ufeffsecret", ""},
		{"root", "secret ", "password, which begins or ends with a space: etcdserver: authentication failed"},
	} {
		_, err := clientOf(t, m, cl.ClientURLs(), withPassword(t, tt.user, tt.file)).Lock(ctx)
		if (err == nil) != (tt.refusal == "") || err != nil && !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("log in as %s with the file %q: got the error %v, want %q", tt.user, tt.file, err, tt.refusal)
		}
	}
}

// enableAuth creates users with the same password and enables authentication. The role root is
// etcd's administrator. Any other role can read and write only keys with the given prefix.
// enableAuth returns etcd's own client, logged in as root.
func enableAuth(t *testing.T, m *etcdproc.Member, pw string, roleOf map[string]string, prefix string) *clientv3.Client {
	t.Helper()
	ctx, cl := testContext(t), admin(t, m)
	made := map[string]bool{}
	for user, role := range roleOf {
		if !made[role] {
			made[role] = true
			_, err := cl.RoleAdd(ctx, role)
			must(t, err)
			if role != "root" {
				_, err = cl.RoleGrantPermission(ctx, role, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite))
				must(t, err)
			}
		}
		_, err := cl.UserAdd(ctx, user, pw)
		must(t, err)
		_, err = cl.UserGrantRole(ctx, user, role)
		must(t, err)
	}
	_, err := cl.AuthEnable(ctx)
	must(t, err)
	as, err := clientv3.New(clientv3.Config{Endpoints: []string{m.ClientURL}, Username: "root", Password: pw, DialTimeout: testTimeout, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = as.Close() })
	return as
}

// TestAuthLearner checks that the client can probe a learner although etcd requires a login. A
// learner cannot check passwords, so the client must log in to another member.
func TestAuthLearner(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	a := cl.Member("i-a")
	ctx := t.Context()
	enableAuth(t, a, "secret", map[string]string{"root": "root", "quorumd": "root"}, "")
	c := clientOf(t, a, cl.ClientURLs(), withPassword(t, "quorumd", "secret"))
	b := cl.Add("i-b")
	var id model.MemberID
	eventually(t, "the learner is added", func() bool {
		var err error
		id, err = c.AddLearner(ctx, "i-b", b.PeerURL)
		return err == nil
	})
	b.StartExisting(a, b)
	c.SetEndpoints(cl.ClientURLs())
	eventually(t, "the learner has caught up", func() bool {
		h, err := c.Probe(ctx, b.ClientURL)
		return err == nil && h.Learner && h.Member == id && h.Leader != 0
	})
	eventually(t, "the learner is promoted", func() bool { return c.Promote(ctx, id) == nil })
	eventually(t, "the voter serves", func() bool {
		h, err := c.Probe(ctx, b.ClientURL)
		return err == nil && h.Serves
	})
}

// TestAuthRenewal checks that the client logs in again if a restarted member has lost its tokens.
// If the password has changed, the client must read the password file again.
func TestAuthRenewal(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m := cl.Member("i-a")
	ctx := t.Context()
	root := enableAuth(t, m, "first", map[string]string{"root": "root", "quorumd": "root"}, "")
	var file string
	c := clientOf(t, m, cl.ClientURLs(), withPassword(t, "quorumd", "first"), func(cfg *Config) { file = cfg.PasswordFile })
	awaitServing := func(when string) {
		t.Helper()
		eventually(t, "the member serves "+when, func() bool {
			h, err := c.Probe(ctx, m.ClientURL)
			return err == nil && h.Serves
		})
		_, err := c.Members(ctx)
		must(t, err)
	}
	awaitServing("at first")

	_, err := root.UserChangePassword(testContext(t), "quorumd", "second")
	must(t, err)
	eventually(t, "the old password is rejected", func() bool {
		_, err := c.Lock(ctx)
		return Classify(err) == Inconclusive
	})
	must(t, os.WriteFile(file, nil, 0o600))
	wantClass(t, "read the lock with an empty password file", errOf(c.Lock(ctx)), Inconclusive, file+" is empty")
	must(t, os.Remove(file))
	wantClass(t, "read the lock without a password file", errOf(c.Lock(ctx)), Inconclusive, file)
	must(t, os.WriteFile(file, []byte("second\n"), 0o600))
	awaitServing("with its new password")

	m.Kill()
	m.StartExisting(m)
	m.WaitHealthy()
	awaitServing("after its restart")
}

// TestAuthOvertaken checks which refusals a call survives after its login. etcd returns ErrAuthOldRevision if
// someone changes a user or a role while the call is under way.
func TestAuthOvertaken(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	enableAuth(t, m, "secret", map[string]string{"root": "root"}, "")
	c := clientOf(t, m, []string{m.ClientURL}, withPassword(t, "root", "secret"))
	noUser, overtaken := rpctypes.ErrUserEmpty, rpctypes.ErrAuthOldRevision
	for name, each := range map[string]struct {
		results []error // of the attempts
		want    error
	}{
		"two changes of the users": {[]error{noUser, overtaken, overtaken, nil}, nil},
		"endless changes":          {slices.Repeat([]error{overtaken}, 1+loginsPerCall), overtaken},
		"the login does not help":  {[]error{noUser, noUser}, noUser},
	} {
		attempts := 0
		err := c.callMember(t.Context(), m.ClientURL, c.timing.call, func(context.Context, *endpoint) error {
			attempts++
			return each.results[min(attempts, len(each.results))-1]
		})
		if !errors.Is(err, each.want) || attempts != len(each.results) {
			t.Errorf("%s: got %v after %d attempts, want %v after %d", name, err, attempts, each.want, len(each.results))
		}
	}
}

// TestAuthRights uses an etcd user that can access only the agent's keys. This user must not be
// able to change members or to move the leader, because only the role root has these permissions.
func TestAuthRights(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a", "i-b"}, etcdproc.Options{})
	m := cl.Member("i-a")
	ctx := testContext(t)
	enableAuth(t, m, "secret", map[string]string{"root": "root", "limited": "keys"}, "/quorumd/")
	limited := clientOf(t, m, cl.ClientURLs(), withPassword(t, "limited", "secret"))
	wantServing(t, limited, m)
	cluster := clusterID(t, limited)
	must(t, limited.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	must(t, limited.ReleaseLock(ctx, 0, lockOf(t, limited).Holders[0].Revision))
	_, stop := queued(t, limited, model.LockForLeave)
	must(t, stop())
	other := idOf(t, limited, cl.Member("i-b"))
	for what, err := range map[string]error{
		"add a learner":                     errOf(limited.AddLearner(ctx, "i-c", "http://127.0.0.1:1")),
		"remove a member":                   limited.Remove(ctx, model.RemoveMember{Member: other, Cluster: cluster, Instance: "i-b"}),
		"promote a member":                  limited.Promote(ctx, other),
		"move the leader to another member": limited.MoveLeader(ctx, other),
		"move the leader to this member":    limited.MoveLeader(ctx, idOf(t, limited, m)),
		"read an application's key":         errOf(limitedGet(ctx, limited)),
	} {
		if err == nil && strings.HasPrefix(what, "move") {
			continue // this member is already the leader, so MoveLeader had nothing to do
		}
		wantClass(t, what, err, Inconclusive, "permission denied")
	}
}

// TestAuthWithoutQuorum checks probes of a member that has lost quorum and cannot check passwords.
// A client that logged in earlier must see that the member does not serve. A new client cannot log
// in, so the result of its probe must be inconclusive. etcd 3.5.16 shows its status without a
// login, so there, the new client must see that the member does not serve.
func TestAuthWithoutQuorum(t *testing.T) {
	t.Parallel()
	// By default, etcd's tokens are valid for 5 minutes, so the first client stays logged in.
	cl := etcdproc.Start(t, []string{"i-a", "i-b"}, etcdproc.Options{})
	m := cl.Member("i-a")
	enableAuth(t, m, "secret", map[string]string{"root": "root"}, "")
	known := clientOf(t, m, cl.ClientURLs(), withPassword(t, "root", "secret"))
	wantServing(t, known, m)
	defaultTimeouts(known) // only after the login, because each probe without quorum waits for its timeout
	cl.Member("i-b").Kill()
	eventually(t, "the member has no leader", func() bool {
		h, err := known.Probe(t.Context(), m.ClientURL)
		return err == nil && h.Leader == 0 && !h.Serves
	})

	// The probe must time out during the login. A fixed timeout can end earlier on a busy machine, so
	// the start of the login ends the probe's context.
	ctx, end := context.WithCancelCause(t.Context())
	defer end(nil)
	endAtLogin := func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if strings.HasSuffix(method, "/Authenticate") {
			end(context.DeadlineExceeded)
		}
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	fresh := clientOf(t, m, cl.ClientURLs(), withPassword(t, "root", "secret"), func(c *Config) {
		c.DialOptions = append(c.DialOptions, grpc.WithChainUnaryInterceptor(endAtLogin))
	})
	if h, err := fresh.Probe(ctx, m.ClientURL); err != nil {
		wantClass(t, "probe without a token and without quorum", err, Inconclusive)
	} else if h.Serves || h.Leader != 0 {
		t.Errorf("probe without a token and without quorum: got %+v, want a member that does not serve and knows no leader", h)
	}
}

// limitedGet tries to read a key of another application. A user with limited permissions must not
// be able to read it.
func limitedGet(ctx context.Context, c *Client) (int64, error) {
	n, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (int64, error) {
		resp, err := e.cl.Get(ctx, "application")
		if err != nil {
			return 0, err
		}
		return resp.Count, nil
	})
	return n, err
}
