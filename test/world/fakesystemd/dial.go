package fakesystemd

import (
	"testing"

	"github.com/quorumd/quorumd/units"
)

// DialNew starts a host with these units, and connects to it. It is the system bus of the process until the test ends.
func DialNew(t testing.TB, all ...Unit) (*Host, *units.Conn) {
	t.Helper()
	host, err := New(HostConfig{Dir: t.TempDir(), Units: all})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(host.PowerOff)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", host.Address())
	conn, err := units.Dial(t.Context(), units.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return host, conn
}
