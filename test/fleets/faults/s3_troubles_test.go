//go:build faults && linux

package faults

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// s3TroubleSuites returns the fleets whose S3 server fails, or lacks a feature. They use only commands and
// flags of the release 1964a0de, so the flag -quorumd can show the faults of that release.
func s3TroubleSuites() []suite {
	down, unconditional := newTroubledS3(), newTroubledS3()
	return []suite{
		{name: "an outage of S3", cfg: down.configure, size: 1, waits: true, scenarios: []scenario{
			{name: "a time during the outage exported", within: 2 * time.Minute, run: down.timeDuringOutage},
		}},
		{name: "an S3 server without conditional writes", cfg: unconditional.configure, waits: true, scenarios: []scenario{
			{name: "doctor names the conditional write", run: unconditional.doctorNamesWrite},
			{name: "a backup restored, and its link written later", within: 3 * time.Minute, run: unconditional.linkWrittenLater},
		}},
	}
}

// troubledS3 is the proxy between one fleet and the shared S3 server. Like that server, it ends with this process.
type troubledS3 struct {
	proxy func() (*s3proc.Server, error)
}

func newTroubledS3() troubledS3 {
	return troubledS3{sync.OnceValues(func() (*s3proc.Server, error) {
		at, err := s3Server()
		if err != nil {
			return nil, err
		}
		proxy, _, err := s3proc.Proxy(at)
		return proxy, err
	})}
}

func (s troubledS3) configure(c *processhosts.Config) {
	backupsInS3(c)
	withLog(c)
	if proxy, err := s.proxy(); err == nil { // otherwise the scenario fails with this error
		c.AgentEnv = append(c.AgentEnv, "AWS_ENDPOINT_URL_S3="+proxy.URL)
	}
}

// timeDuringOutage needs the times of writes that the agent could upload only much later.
func (s troubledS3) timeDuringOutage(w *world) error {
	h, server := w.awaitStoredLog(), get(s.proxy())
	server.Fail(func(*http.Request) s3proc.Fault { return http.StatusForbidden })
	defer server.Heal()
	afterWrites := func(n int) (revision int64) {
		must(w.awaitWrites(w.writer.Acked() + n))
		return w.revision()
	}
	earlier := afterWrites(20)
	afterWrites(20) // takes several times backup.log.every, which is how exact a time is
	moment, later := time.Now(), w.revision()
	afterWrites(20)
	server.Heal()
	w.awaitStoredLog()

	out := get(w.command(h, "backup", "export", "--output", "json", "--time", moment.Format(time.RFC3339Nano), filepath.Join(w.Dir(), "outage.db")))
	var exported struct{ Revision int64 }
	must(json.NewDecoder(strings.NewReader(out)).Decode(&exported))
	if exported.Revision < earlier || exported.Revision > later {
		return fmt.Errorf("the export has revision %d, want %d to %d:\n%s", exported.Revision, earlier, later, out)
	}
	return nil
}

func (s troubledS3) doctorNamesWrite(w *world) error {
	h, server := w.awaitStoredLog(), get(s.proxy())
	server.Fail(s3proc.RefuseConditions)
	defer server.Heal()
	found := get(w.doctor(h))
	namesWrite := func(f doctor.Finding) bool {
		return f.Failed && strings.Contains(f.Detail, "does not support If-None-Match")
	}
	if !slices.ContainsFunc(found, namesWrite) {
		return fmt.Errorf("quorumd doctor does not name the conditional write, but reports %+v", found)
	}
	return nil
}

// linkWrittenLater restores a backup while the store refuses to name the old cluster's successor. Without
// that link, the store has two unrelated clusters, and a later restore can choose the old one.
func (s troubledS3) linkWrittenLater(w *world) error {
	h, server := w.awaitStoredLog(), get(s.proxy())
	name := regexp.MustCompile(`snapshots/\S+`).FindString(get(w.quorumd(h, "backup", "now")))
	w.writer.Stop()
	old, nodes := w.clusterID(), w.loseAll()
	w.AllowNewCluster()
	server.Fail(s3proc.RefuseConditions)
	defer server.Heal()
	if out := get(w.restore(nodes[0], name)); !strings.Contains(out, "does not know yet") {
		return fmt.Errorf("the restore does not say that the store has refused the link:\n%s", out)
	}
	w.startWriter()
	get(w.Settle(w.ctx))
	server.Heal()
	return w.awaitSuccessor(old)
}
