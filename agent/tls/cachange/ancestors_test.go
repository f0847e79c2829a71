package cachange

import (
	"os"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/test/kit/testca"
)

// TestNewNodeInheritsAncestor replaces all members of a cluster with an intermediate CA, as an upgrade on AWS does.
func TestNewNodeInheritsAncestor(t *testing.T) {
	root := must(testca.New("root"))
	sub := must(root.Intermediate("issuing", nil))
	file := newFile(t, sub.WithKey()+string(root.PEM))
	for _, acceptsRoot := range []bool{false, true} {
		c := &cluster{t: t}
		if first := c.add("old", file); acceptsRoot { // as an earlier release has written it
			if err := os.WriteFile(first.Peer.Certificates()[0].File, slices.Concat(sub.PEM, root.PEM), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{"next", "last"} {
			m := c.add(name, file)
			c.members = c.members[1:]
			c.give(m, file)
			h := must(m.Peer.Handshake(t.Context(), m.Dial, urlOf(m.etcd)))
			if named := m.Issuer.Change().AcceptedAncestor(); (len(h.CAs) == 2) != acceptsRoot || (named == "CN=root") != acceptsRoot {
				t.Errorf("the cluster accepts the root: %t, but %s has %d CAs, and names %q", acceptsRoot, name, len(h.CAs), named)
			}
		}
	}
}
