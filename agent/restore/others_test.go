package restore

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/peer"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/lifecycle"
)

// TestRestoreNextToUnknownInstance restores a snapshot whose member ran on an instance that EC2
// leaves out of its response. If the group or its tag still lists the instance, it can run.
func TestRestoreNextToUnknownInstance(t *testing.T) {
	const self, other = "i-00000000000000001", "i-00000000000000002"
	ec2 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<DescribeInstancesResponse><reservationSet><item><instancesSet><item><instanceId>%s</instanceId>"+
			"<instanceState><name>running</name></instanceState></item></instancesSet></item></reservationSet></DescribeInstancesResponse>", self)
	}))
	defer ec2.Close()
	for name, value := range map[string]string{"AWS_ENDPOINT_URL": ec2.URL, "AWS_ENDPOINT_URL_EC2": ec2.URL, "AWS_CONFIG_FILE": "/nonexistent",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"} {
		t.Setenv(name, value)
	}
	client, err := lifecycle.NewClient(t.Context(), lifecycle.ClientConfig{Instance: self, Region: "eu-west-1"})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, c := range map[string]struct {
		group   model.Group
		refused bool
	}{
		"nothing lists it":         {model.Group{}, false},
		"the group's tag lists it": {model.Group{Detached: []model.InstanceID{other}}, true},
		"the group lists it":       {model.Group{Instances: []model.GroupInstance{{ID: other}}}, true},
	} {
		r := &Restore{cfg: config.Default(), Managed: true, self: model.Self{Instance: self}, aws: client, group: c.group,
			store: record.Store{Dir: t.TempDir()}, Contents: rebuild.Contents{Members: []model.Member{{Name: other}}}}
		if err := r.checkOthers(t.Context()); (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), other+" may have the old data") {
			t.Errorf("%s: checkOthers returned %v, want refused %t", name, err, c.refused)
		}
	}
}

// handlerTransport passes each request to a handler instead of the network.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

// TestOnlyOwnAgentDeniesData checks that the report of an agent without data says nothing about
// another instance. Without an address, the request would reach the agent of this node.
func TestOnlyOwnAgentDeniesData(t *testing.T) {
	v := model.View{Self: model.Self{Instance: "i-1"}, Data: model.Observed(model.Data{Empty: true}, time.Now()),
		Unit: model.Observed(model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}, time.Now())}
	status := peer.FromPass(v, model.Decision{}, peer.Identity{})
	status.Decision.Time = time.Now()
	agents := peer.Reader{URL: config.Default().AgentURL, Client: &http.Client{Transport: handlerTransport{peer.Handler(func() *peer.Status { return &status })}}}
	for _, c := range []struct {
		id      model.InstanceID
		address string
		want    bool
	}{{"i-1", "127.0.0.1", false}, {"i-2", "127.0.0.1", true}, {"i-2", "", true}} {
		if got := mayHaveData(t.Context(), agents, c.id, c.address); got != c.want {
			t.Errorf("mayHaveData(%s, %q) = %t, want %t", c.id, c.address, got, c.want)
		}
	}
}
