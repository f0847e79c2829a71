package etcd

import "testing"

func TestStoredHash(t *testing.T) {
	const p, restarted = 1, 2
	idle := compactions{p, 4, 4, 100}
	for _, c := range []struct {
		name string
		seen []compactions
		want int64
	}{
		{"one compaction between two reads", []compactions{idle, {p, 5, 5, 200}}, 200},
		{"one long compaction", []compactions{idle, {p, 4, 4, 200}, {p, 5, 4, 200}, {p, 5, 5, 200}, {p, 5, 5, 200}}, 200},
		{"a compaction before the first read", []compactions{idle, idle}, 0},
		{"the next compaction has been requested", []compactions{idle, {p, 5, 5, 200}, {p, 5, 5, 300}}, 0},
		{"a compaction runs", []compactions{idle, {p, 5, 4, 200}}, 0},
		{"two compactions can have overlapped", []compactions{idle, {p, 5, 4, 300}, {p, 6, 6, 300}}, 0},
		{"etcd has restarted", []compactions{idle, {p, 5, 5, 200}, {restarted, 0, 0, 200}}, 0},
		{"etcd has resumed a compaction", []compactions{{restarted, 0, 0, 200}, {restarted, 1, 1, 200}}, 0},
		{"the metrics have other names", []compactions{{}, {begun: 1, ended: 1, revision: 200}}, 0},
	} {
		var s storedHash
		var got int64
		for _, now := range c.seen {
			got = s.observe(now)
		}
		if got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
