package lifecycle_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

const (
	targetPath = "autoscaling/target-lifecycle-state"
	spotPath   = "spot/instance-action"
)

func TestIdentity(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	got, err := r.meta.Identity(r.ctx)
	r.ok(err)
	want := lifecycle.Identity{InstanceID: r.self, Region: "eu-central-1", AZ: "eu-central-1a",
		PrivateIP: netip.MustParseAddr("10.0.0.10"), AccountID: "123456789012"}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("identity (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"imds identity ok"}, r.seen.take()); diff != "" {
		t.Errorf("calls to Observe (-want +got):\n%s", diff)
	}
}

// TestIPv6Only checks an instance in an IPv6-only subnet. Its metadata and EC2's response contain
// only an IPv6 address.
func TestIPv6Only(t *testing.T) {
	first := netip.MustParseAddr("fd00::10")
	r := newRigWith(t, groupWithoutHooks(1), fakeaws.NewIPPool(first, first, false))
	id, err := r.meta.Identity(r.ctx)
	if err != nil || id.PrivateIP != first {
		t.Errorf("Identity: got address %s, error %v; want %s", id.PrivateIP, err, first)
	}
	instances, err := r.client.Instances(r.ctx, r.ids())
	r.ok(err)
	if diff := cmp.Diff(map[model.InstanceID]model.Instance{r.self: {State: model.InstanceRunning, Address: "fd00::10", Zone: "eu-central-1a", Group: group, Launched: r.clock.Now()}}, instances); diff != "" {
		t.Errorf("Instances (-want +got):\n%s", diff)
	}
	r.ok(r.cloud.SetMetadata(string(r.self), "ipv6", "10.0.0.1"))
	if id, err := r.meta.Identity(r.ctx); !errors.Is(err, lifecycle.ErrMalformed) {
		t.Errorf("Identity with an IPv4 address in the metadata path ipv6: got %s, error %v, want ErrMalformed", id.PrivateIP, err)
	}
	r.ok(r.cloud.HideMetadata(string(r.self), "ipv6"))
	if id, err := r.meta.Identity(r.ctx); err == nil || !strings.Contains(err.Error(), "neither a private IPv4 address nor an IPv6 address") {
		t.Errorf("Identity without any address: got %s, error %v, want an error that reports the missing address", id.PrivateIP, err)
	}
}

func TestTarget(t *testing.T) {
	r := newRig(t, groupWithHooks(1))
	for _, c := range []struct {
		name   string
		set    func() error
		want   model.Target
		fails  bool
		result string
	}{
		{"after the launch", func() error { return nil }, "InService", false, "ok"},
		{"not yet set", func() error { return r.cloud.HideMetadata(string(r.self), targetPath) }, "", false, "none"},
		{"unknown state", func() error { return r.cloud.SetMetadata(string(r.self), targetPath, "Warmed:Frozen") }, "Warmed:Frozen", false, "ok"},
		{"HTML page", func() error { return r.cloud.SetMetadata(string(r.self), targetPath, "<html>") }, "", true, "malformed"},
		{"too long", func() error { return r.cloud.SetMetadata(string(r.self), targetPath, strings.Repeat("a", 65)) }, "", true, "malformed"},
		{"control character", func() error { return r.cloud.SetMetadata(string(r.self), targetPath, "InService\x00") }, "", true, "malformed"},
		{"empty", func() error { return r.cloud.SetMetadata(string(r.self), targetPath, "") }, "", true, "malformed"},
		{"terminating", func() error {
			return errors.Join(r.cloud.ResetMetadata(string(r.self), targetPath), r.cloud.TerminateInGroup(string(r.self), false))
		}, "Terminated", false, "ok"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := c.set(); err != nil {
				t.Fatal(err)
			}
			r.seen.take()
			got, err := r.meta.Target(r.ctx)
			if got != c.want || (err != nil) != c.fails || c.fails && !errors.Is(err, lifecycle.ErrMalformed) {
				t.Errorf("Target: got %q, error %v; want %q, with the error ErrMalformed: %t", got, err, c.want, c.fails)
			}
			if diff := cmp.Diff([]string{"imds target " + c.result}, r.seen.take()); diff != "" {
				t.Errorf("calls to Observe (-want +got):\n%s", diff)
			}
		})
	}
}

func TestSpot(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	if n, err := r.meta.Spot(r.ctx); n != (model.SpotInterruption{}) || err != nil {
		t.Errorf("Spot without an interruption: got %v, error %v, want none", n, err)
	}
	r.ok(r.cloud.InterruptSpot(string(r.self), 2*time.Minute))
	want := model.SpotInterruption{Action: "terminate", Time: epoch.Add(2 * time.Minute)}
	if n, err := r.meta.Spot(r.ctx); n != want || err != nil {
		t.Errorf("Spot: got %v, error %v; want %v", n, err, want)
	}
	for _, bad := range []string{"", "<html>", `{"action":"terminate"}`, `{"time":"2026-11-22T10:00:00Z"}`,
		`{"action":"terminate","time":"soon"}`, `{"action":"terminate","time":"2026-11-22T10:00:00Z"} {}`} {
		r.ok(r.cloud.SetMetadata(string(r.self), spotPath, bad))
		if n, err := r.meta.Spot(r.ctx); n != (model.SpotInterruption{}) || !errors.Is(err, lifecycle.ErrMalformed) {
			t.Errorf("Spot after the response %q: got %v, error %v; want ErrMalformed", bad, n, err)
		}
	}
}

// TestMetadataFaults checks that every fault of the metadata service causes an error. The client
// must not mistake a fault for a missing value.
func TestMetadataFaults(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	for _, kind := range []fakeaws.FaultKind{fakeaws.Outage, fakeaws.Throttling, fakeaws.AccessDenied, fakeaws.Malformed, fakeaws.Cut} {
		for _, path := range []string{"/latest/meta-data/", "/latest/api/token"} {
			meta, _ := r.newClients() // a new client, which has no token yet
			r.fault(fakeaws.Fault{Kind: kind, Service: "imds", Action: path})
			if got, err := meta.Target(r.ctx); got != "" || err == nil {
				t.Errorf("Target during the fault %s at %s: got %q, error %v; want an error", kind, path, got, err)
			}
			if got, err := meta.Spot(r.ctx); got != (model.SpotInterruption{}) || err == nil {
				t.Errorf("Spot during the fault %s at %s: got %v, error %v; want an error", kind, path, got, err)
			}
			r.cloud.ClearFaults()
			if got, err := meta.Target(r.ctx); got != "InService" || err != nil {
				t.Errorf("Target after the fault %s at %s: got %q, error %v; want InService", kind, path, got, err)
			}
		}
	}
}

// TestStaleToken checks that the client requests a new token, and returns no error, if the service
// rejects the old token.
func TestStaleToken(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	for range 2 {
		_, err := r.meta.Target(r.ctx)
		r.ok(err)
	}
	r.clock.Advance(7 * time.Hour) // the token expires in the emulator, but the client still uses it
	r.cloud.ResetCalls()
	got, err := r.meta.Target(r.ctx)
	if got != "InService" || err != nil {
		t.Errorf("Target with an expired token: got %q, error %v; want InService", got, err)
	}
	var calls []string
	for _, c := range r.cloud.Calls() {
		calls = append(calls, c.Action)
	}
	read, token := "GET /latest/meta-data/"+targetPath, "PUT /latest/api/token"
	if diff := cmp.Diff([]string{read, token, read}, calls); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

// TestTokenIsReused checks that the client uses one token for many requests.
func TestTokenIsReused(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	for range 10 {
		_, err := r.meta.Target(r.ctx)
		r.ok(err)
	}
	n := 0
	for _, c := range r.cloud.Calls() {
		if strings.HasPrefix(c.Action, "PUT ") {
			n++
		}
	}
	if n != 1 {
		t.Errorf("the client requested %d tokens for 10 requests, want 1", n)
	}
}

// TestTokenNotFound checks that a 404 for the token is an error. Only a 404 for the target state
// itself means that the instance has no target state.
func TestTokenNotFound(t *testing.T) {
	imds := httptest.NewServer(http.NotFoundHandler())
	defer imds.Close()
	setEnv(t, "http://127.0.0.1:9", imds.URL)
	m, err := lifecycle.NewMetadata(t.Context(), lifecycle.MetadataConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	if got, err := m.Target(t.Context()); err == nil {
		t.Errorf("Target returned %q although the token's path returns 404, want an error", got)
	}
}

const identityPath, ipv6Path = "/latest/dynamic/instance-identity/document", "/latest/meta-data/ipv6"

// metadataOf returns a client whose metadata service has these documents, by path.
func metadataOf(t *testing.T, docs map[string]string) *lifecycle.Metadata {
	t.Helper()
	imds := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "21600")
		body, found := docs[r.URL.Path]
		switch {
		case r.Method == http.MethodPut:
			body = "token"
		case !found:
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = w.Write([]byte(body))
	}))
	t.Cleanup(imds.Close)
	setEnv(t, "http://127.0.0.1:9", imds.URL)
	m, err := lifecycle.NewMetadata(t.Context(), lifecycle.MetadataConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return m
}

const validIdentity = `{"instanceId":"i-0123456789abcdef0","region":"eu-central-1","availabilityZone":"eu-central-1a","privateIp":"10.0.0.1"}`

func TestMalformedIdentity(t *testing.T) {
	docs := map[string]string{}
	m := metadataOf(t, docs)
	for _, doc := range []string{"", "<html>", "{}", strings.Replace(validIdentity, "i-0123", "j-0123", 1),
		strings.Replace(validIdentity, `"eu-central-1"`, `""`, 1), strings.Replace(validIdentity, "10.0.0.1", "fd00::1", 1),
		strings.Repeat(" ", 1<<17) + validIdentity} {
		docs[identityPath] = doc
		if id, err := m.Identity(t.Context()); err == nil {
			t.Errorf("Identity accepted the invalid document %.80q: %v", doc, id)
		}
	}
	docs[identityPath] = validIdentity
	if _, err := m.Identity(t.Context()); err != nil {
		t.Errorf("Identity rejected a valid document: %v", err)
	}
}

// TestAddress checks which address an instance uses. Other machines must be able to reach it, so it
// must not be a link-local address.
func TestAddress(t *testing.T) {
	for _, c := range []struct{ name, ipv4, ipv6, want string }{
		{"dual stack", "10.0.0.1", "fd00::1", "10.0.0.1"},
		{"only IPv6", "", "fd00::1", "fd00::1"},
		{"only IPv6, and a link-local IPv4 address", "169.254.1.74", "fd00::1", "fd00::1"},
		{"only link-local addresses", "169.254.1.74", "fe80::1", "invalid IP"},
	} {
		m := metadataOf(t, map[string]string{identityPath: strings.Replace(validIdentity, "10.0.0.1", c.ipv4, 1), ipv6Path: c.ipv6})
		if id, err := m.Identity(t.Context()); id.PrivateIP.String() != c.want || id.PrivateIP.IsValid() != (err == nil) {
			t.Errorf("%s: Identity returned the address %s, error %v; want %s", c.name, id.PrivateIP, err, c.want)
		}
	}
}
