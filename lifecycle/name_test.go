package lifecycle_test

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/lifecycle"
)

func TestWriteName(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	n := r.client.Name("etcd.example.com", "Z0123", 10*time.Second)
	for _, want := range [][]string{{"10.0.0.1", "10.0.0.2"}, {"10.0.0.2", "10.0.0.3"}, {"10.0.0.2", "10.0.0.3"}, {"fd00::1", "fd00::2"}} {
		r.ok(n.WriteName(r.ctx, []string{want[1], want[0]}))
		if got := r.cloud.AddressRecord("etcd.example.com"); !slices.Equal(got, want) {
			t.Errorf("addresses of the record: %v, want %v", got, want)
		}
	}
	if writes := strings.Count(strings.Join(r.seen.what, " "), "ChangeResourceRecordSets"); writes != 3 {
		t.Errorf("4 calls of WriteName wrote the record %d times, want 3, because the third call had the same addresses as the second", writes)
	}
}

func TestWriteNameDenied(t *testing.T) {
	client := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`<ErrorResponse><Error><Code>AccessDenied</Code><Message>no</Message></Error></ErrorResponse>`))
	})
	err := client.Name("etcd.example.com", "Z0123", time.Second).WriteName(t.Context(), []string{"10.0.0.1"})
	var missing *lifecycle.MissingPermission
	if !errors.As(err, &missing) || missing.Action != "route53:ListResourceRecordSets" || !strings.Contains(err.Error(), "etcd.example.com") {
		t.Errorf("WriteName without permission: got error %v, want a MissingPermission for route53:ListResourceRecordSets", err)
	}
}

// TestAliasKept checks that the agents do not replace an alias, such as that of a load balancer.
func TestAliasKept(t *testing.T) {
	client := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("got the request %s %s, want only reads", r.Method, r.URL.Path)
		}
		_, _ = w.Write([]byte(`<ListResourceRecordSetsResponse><ResourceRecordSets><ResourceRecordSet><Name>etcd.example.com.</Name><Type>A</Type>` +
			`<AliasTarget><DNSName>lb.example.com.</DNSName></AliasTarget></ResourceRecordSet></ResourceRecordSets></ListResourceRecordSetsResponse>`))
	})
	err := client.Name("etcd.example.com", "Z0123", time.Second).WriteName(t.Context(), []string{"10.0.0.1"})
	if err == nil || !strings.Contains(err.Error(), "alias of lb.example.com") {
		t.Errorf("WriteName for an alias: got error %v, want one that names the alias", err)
	}
}
