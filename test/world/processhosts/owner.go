//go:build linux

package processhosts

import (
	"os"
	"strings"

	"github.com/quorumd/quorumd/units"
)

// StartOwnedEtcd starts a cluster of one as a kubelet would: with fixed settings, and without quorumd's guard, until
// the next boot. So an empty data directory leads to the same ids. The agent needs etcd.unit: none.
func (h *Host) StartOwnedEtcd() error {
	peer := httpURL(h.Addr, h.ports.peer)
	settings := strings.Join([]string{"[Service]", "NAME=" + h.ID, "DATA_DIR=" + h.DataDir(), "INITIAL_CLUSTER=" + h.ID + "=" + peer,
		"LISTEN_PEER_URLS=" + peer, "INITIAL_ADVERTISE_PEER_URLS=" + peer, "LISTEN_METRICS_URLS=" + httpURL(h.Addr, h.ports.metrics),
		"LISTEN_CLIENT_URLS=" + h.ClientURL(), "ADVERTISE_CLIENT_URLS=" + h.ClientURL()}, "\nEnvironment=ETCD_")
	if _, err := h.systemdDirs().WriteDropIn(units.DropIn{Unit: EtcdUnit, Name: "50-owner.conf", Content: []byte(settings + "\n")}); err != nil {
		return err
	}
	guard, err := h.guardDropIn()
	if err != nil {
		return err
	}
	if err := os.Remove(h.systemdDirs().Path(guard)); err != nil {
		return err
	}
	if err := h.Machine().Reload(); err != nil {
		return err
	}
	return h.Machine().StartUnit(EtcdUnit)
}
