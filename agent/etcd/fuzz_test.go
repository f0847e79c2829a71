package etcd

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumd/quorumd/agent/model"
)

// FuzzLockValue parses random values of the lock's keys. An invalid value must cause an error that
// names the key. A valid holder must stay the same when it is encoded and decoded again.
func FuzzLockValue(f *testing.F) {
	f.Add("holders/0", []byte(encodeHolder(model.Holder{Instance: "i-0a", Reason: model.LockForLeave, Phase: model.Reserved}, 7)))
	f.Fuzz(func(t *testing.T, name string, data []byte) {
		v, k := newView(1, 9), keys("/quorumd/x/lock/web/")
		key := string(k) + name
		err := v.addKey(k, "web", &mvccpb.KeyValue{Key: []byte(key), Value: data, CreateRevision: 5, ModRevision: 8, Lease: 3})
		if err != nil {
			if m, ok := err.(*MalformedKeyError); !ok || m.Key != key {
				t.Fatalf("addKey returned the error %v, want a MalformedKeyError with the key of the invalid value", err)
			}
			return
		}
		if v.slots < 1 || v.slots > MaxSlots {
			t.Fatalf("addKey accepted %d slots, want a valid number or an error", v.slots)
		}
		for _, l := range queueNames {
			for _, p := range v.queueOf(l).entries {
				if p.instance == "" || key != k.entry(l, p.instance) {
					t.Fatalf("the entry with the key %s has the instance %q, want the instance in the key", key, p.instance)
				}
			}
			if lv := v.queueOf(l); lv.tail != 0 && lv.last.Instance == "" {
				t.Fatalf("addKey accepted an entry without an instance in %s", key)
			}
		}
		for _, h := range v.holders {
			if h.Instance == "" || h.Slot < 0 || h.Phase != model.Reserved && h.Phase != model.InProgress {
				t.Fatalf("addKey accepted the key %s with the holder %q and the phase %q, want an instance and a known phase", key, h.Instance, h.Phase)
			}
			encodeAgain(t, data)
		}
	})
}

// encodeAgain checks that a holder does not change when it is encoded and decoded again.
func encodeAgain(t *testing.T, data []byte) {
	t.Helper()
	first, from, _ := decodeHolder(data)
	again, fromAgain, err := decodeHolder([]byte(encodeHolder(first, from)))
	if err != nil {
		t.Fatalf("decodeHolder rejects the output of encodeHolder: %v\n%s", err, encodeHolder(first, from))
	}
	if d := cmp.Diff(first, again); d != "" || from != fromAgain {
		t.Fatalf("a holder changed when it was encoded and decoded again; its revision before MarkInProgress changed from %d to %d (-first +second):\n%s", from, fromAgain, d)
	}
}

// FuzzMetrics parses random text as a member's metrics. readMetrics must return only values that
// are in the text, and no values after an error.
func FuzzMetrics(f *testing.F) {
	f.Add([]byte("# HELP x y\netcd_server_has_leader 1\netcd_server_is_leader 0\netcd_server_is_learner 0\n" +
		"etcd_server_proposals_committed_total 1.5e+06\netcd_server_proposals_applied_total 12\ngrpc{code=\"x y\"} 3\n"))
	f.Add([]byte("etcd_server_has_leader NaN\netcd_server_proposals_applied_total -1\netcd_server_proposals_committed_total 1e99"))
	f.Add([]byte("etcd_server_has_leader"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var p model.LocalEtcd
		if err := readMetrics(&p, bytes.NewReader(data)); err != nil {
			if p != (model.LocalEtcd{}) {
				t.Fatalf("readMetrics returned the error %[1]v and the values %[2]v, want no values", err, p)
			}
			return
		}
		for _, n := range []uint64{p.Committed, p.Applied} {
			if n >= 1<<63 {
				t.Fatalf("readMetrics accepted a number of 2^63 or more: %+v", p)
			}
		}
		if has := bytes.Contains(data, []byte("etcd_server_has_leader ")); (p.Leader != model.LeaderSeenUnknown) && !has || p.Leads && !bytes.Contains(data, []byte("etcd_server_is_leader ")) {
			t.Fatalf("readMetrics returned %+v, but the metrics do not contain these values: %q", p, data)
		}
	})
}
