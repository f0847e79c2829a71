package etcd

import (
	"net/http"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestV2Keys checks that a probe reports v2 data, but not an API that is only turned on. It needs etcd
// 3.5, so only make etcd-versions runs all of it.
func TestV2Keys(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	want := func(when string, keys bool) (version string) {
		t.Helper()
		h, err := clientOf(t, m, []string{m.ClientURL}).Probe(testContext(t), m.ClientURL)
		if err != nil || h.V2Keys != keys {
			t.Errorf("%s, the probe returned %+v, error %v; want V2Keys %t", when, h, err, keys)
		}
		return h.Version
	}
	if version := want("without the v2 API", false); !strings.HasPrefix(version, "3.5.") {
		return
	}
	m = etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{Args: []string{"--enable-v2"}}).Member("i-a")
	m.WaitClusterVersion()
	send := func(method, path, body string) {
		t.Helper()
		req, err := http.NewRequestWithContext(testContext(t), method, m.ClientURL+"/v2/"+path, strings.NewReader(body))
		must(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		if resp.Body.Close(); resp.StatusCode >= http.StatusBadRequest {
			t.Fatalf("%s %s: %s", method, path, resp.Status)
		}
	}
	want("without keys", false)
	send(http.MethodPut, "keys/large", "value="+strings.Repeat("x", 8192))
	want("with a key", true)
	send(http.MethodDelete, "keys/large", "")
	want("after the deletion", false)
	send(http.MethodPut, "auth/users/root", `{"user": "root", "password": "secret"}`)
	send(http.MethodPut, "auth/roles/guest", `{"role": "guest"}`)
	send(http.MethodPut, "auth/enable", "")
	want("with users of the v2 API", true)
}
