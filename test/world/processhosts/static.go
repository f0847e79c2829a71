//go:build linux

package processhosts

import (
	"fmt"
	"strings"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// LaunchStatic boots a host of the platform static for each name, which becomes its ID. Call it instead of Launch.
// The hosts then wait for quorumd bootstrap. The emulated AWS does not know them, so the Observer does not either.
func (f *Fleet) LaunchStatic(names ...string) error {
	var hosts []*Host
	var list []string
	for i, name := range names {
		// Without a URL, a mistaken request for instance metadata would leave this machine.
		h := f.newHost(fakeaws.Instance{ID: name, PrivateIP: f.net.Addr(firstHost + byte(i)), MetadataURL: f.awsURL})
		hosts, list = append(hosts, h), append(list, name+"="+h.Addr.String())
	}
	for _, h := range hosts {
		h.platform = fmt.Sprintf("cluster: %s\nplatform: {kind: static, self: %s, nodes: [%s]}\n", Group, h.ID, strings.Join(list, ", "))
		if err := h.firstBoot(); err != nil {
			return fmt.Errorf("launch %s: %w", h.ID, err)
		}
	}
	return nil
}
