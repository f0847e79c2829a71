package etcd

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

func TestBySRV(t *testing.T) {
	var queries []string
	lookup := func(_ context.Context, service, proto, name string) (string, []*net.SRV, error) {
		queries = append(queries, "_"+service+"._"+proto+"."+name)
		return "", []*net.SRV{{Target: "b.example.com.", Port: 2379}, {Target: "a.example.com.", Port: 12379}, {Target: "b.example.com.", Port: 2379}}, nil
	}
	plain, err := BySRV("http", "example.com", lookup)(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	tls, err := BySRV("https", "example.com", lookup)(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got := [][]string{plain, tls, queries}
	want := [][]string{{"http://a.example.com:12379", "http://b.example.com:2379"}, {"https://a.example.com:12379", "https://b.example.com:2379"},
		{"_etcd-client._tcp.example.com", "_etcd-client-ssl._tcp.example.com"}}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("queried DNS names and found URLs (-want +got):\n%s", d)
	}
}

// TestDiscovery checks that a Discovery searches for members if it cannot read the member list. It
// must ignore the URLs that a failed search returns.
func TestDiscovery(t *testing.T) {
	client, err := New(Config{Cluster: "c", Group: "web", Self: model.Self{Instance: "i-w"}})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	answers := []error{errors.New("no such host"), nil}
	d := NewDiscovery(client, func(context.Context) ([]string, error) {
		err := answers[0]
		answers = answers[1:]
		return []string{"http://127.0.0.1:1"}, err
	}, slog.New(slog.DiscardHandler))
	d.SetEndpoints([]string{"http://127.0.0.1:2"})
	d.search(t.Context()) // this search fails
	if d.found != nil {
		t.Errorf("after a failed search, the URLs are %v, want none", d.found)
	}
	d.search(t.Context())
	if diff := cmp.Diff([]string{"http://127.0.0.1:1"}, d.found); diff != "" {
		t.Errorf("URLs after a successful search (-want +got):\n%s", diff)
	}
	<-d.need // remove the search that NewDiscovery has requested
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if _, err := d.Members(ctx); err == nil {
		t.Fatal("Members returned no error, although no URL has a server")
	}
	select {
	case <-d.need:
	default:
		t.Error("Members failed, but did not request a search")
	}
}
