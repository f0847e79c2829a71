//go:build faults && linux

package faults

import (
	"fmt"
	"os/exec"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/hosts"
)

// defragmentAll leaves 40 MB of free space in every database, and then runs quorumd defrag --all on
// one node. Each member must be defragmented once.
func defragmentAll(w *world) error {
	const maxSize = 10 << 20 // limit for the size of a defragmented database
	client := get(w.Client(w.Endpoints()...))
	defer client.Close()
	value := strings.Repeat("x", 256<<10)
	for n := range 160 {
		get(client.Put(w.ctx, fmt.Sprintf("%s%d", filling, n), value))
	}
	resp := get(client.Delete(w.ctx, filling, clientv3.WithPrefix()))
	get(client.Compact(w.ctx, resp.Header.Revision, clientv3.WithCompactPhysical()))
	cmd := exec.CommandContext(w.ctx, w.Binaries().Quorumd, "defrag", "--all", "--socket", w.threeHosts()[0].ControlSocket())
	out, err := cmd.CombinedOutput()
	if n := strings.Count(string(out), ": done\n"); err == nil && n != 3 {
		err = fmt.Errorf("the command defragmented %d members, want 3", n)
	}
	if err != nil {
		return fmt.Errorf("quorumd defrag --all: %w\n%s", err, out)
	}
	for _, m := range get(w.Members(w.ctx)) {
		if status := get(client.Status(w.ctx, m.ClientURLs[0])); status.DbSize > maxSize {
			return fmt.Errorf("the database of %s still has %d bytes after the defragmentation, %d of them in use; want at most %d", m.Name, status.DbSize, status.DbSizeInUse, maxSize)
		}
	}
	for _, h := range w.threeHosts() {
		defrags := 0
		for _, l := range get(h.Journal()) {
			if l.Msg == hosts.Acted && l.Action == (model.Defragment{}).Kind() {
				defrags++
			}
		}
		if defrags != 1 {
			return fmt.Errorf("%s was defragmented %d times, want once", h.ID, defrags)
		}
	}
	return nil
}
