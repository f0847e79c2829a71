package main

import (
	"testing"

	"github.com/quorumd/quorumd/agent/peer"
)

// TestWithoutTermination checks that the command drops the advice to terminate an instance only if
// the agent of this instance responds.
func TestWithoutTermination(t *testing.T) {
	c := peer.Cluster{Reason: "VotersUnhealthy", Do: "replace it", Command: "aws autoscaling terminate-instance-in-auto-scaling-group --instance-id i-c"}
	r := report{Others: []remoteNode{{Instance: "i-b", Status: &peer.Status{}}, {Instance: "i-c", Error: "timed out"}}}
	if got := r.withoutTermination(c); got != c {
		t.Errorf("while i-c does not respond: got %+v, want %+v", got, c)
	}
	r.Others[1].Status = &peer.Status{}
	if got := r.withoutTermination(c); got.Command != "" || got.Do != "Wait, because i-c responds again" {
		t.Errorf("after i-c has responded: got %+v, want the advice to wait", got)
	}
}
