package etcd

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLinks gives two of three members new peer addresses, and leaves the member list as it is.
func TestLinks(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a", "i-b", "i-c"}, etcdproc.Options{})
	a, b, c := cl.Member("i-a"), cl.Member("i-b"), cl.Member("i-c")
	client := clientOf(t, a, cl.ClientURLs())
	ids := map[*etcdproc.Member]model.MemberID{a: idOf(t, client, a), b: idOf(t, client, b), c: idOf(t, client, c)}
	reaches := func(m *etcdproc.Member, others ...*etcdproc.Member) {
		t.Helper()
		want := model.Links{Member: ids[m]}
		for _, o := range others {
			want.Reaches = append(want.Reaches, ids[o])
		}
		slices.Sort(want.Reaches)
		for _, ports := range []Ports{{Metrics: m.MetricsURL}, {Metrics: m.PeerURL, Client: m.ClientURL}} { // the peer port has no metrics
			eventually(t, "the links of "+m.Name, func() bool {
				got, err := client.Links(testContext(t), ports)
				return err == nil && cmp.Equal(got, want)
			})
		}
	}
	move := func(m *etcdproc.Member) {
		m.Stop()
		m.PeerURL = cl.Add("spare").PeerURL
		m.StartExisting(a, b, c)
		m.WaitHealthy()
	}
	reaches(a, b, c)

	move(b) // b connects to the others, which is enough for both directions
	reaches(b, a, c)
	reaches(c, a)

	lead(t, client, a)
	move(c)
	reaches(b, a)
	reaches(c, a) // without a series for b
}

func TestUnknownLinks(t *testing.T) {
	for _, metrics := range []string{
		"", "etcd_server_has_leader 1\n",
		`etcd_network_active_peers{Local="a1",Remote="b2"} many`,
		`etcd_network_active_peers{local="a1",remote="b2"} 0`,
		`etcd_network_active_peers{Local="a1",Remote="b`,
	} {
		if m := parsed(t, metrics); m.hasLinks() == nil {
			t.Errorf("the metrics %q give %+v, want an error", metrics, m.links)
		}
	}
}
