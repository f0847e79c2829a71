//go:build e2e && systems && linux

package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/syslog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/soakjudge"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// judge collects the reports, saves them, and returns the violations so far. A report that it cannot read fails the test,
// but does not end it.
func (s *soak) judge() []string {
	ctx, r := s.Within(3*time.Minute), &s.record
	r.Writes, r.Now, r.Servers, r.Nodes = s.client.Times(), time.Now(), nil, s.nodes()
	var errs []error
	for _, p := range s.servers {
		server, err := p.history(ctx)
		r.Servers, errs = append(r.Servers, server), append(errs, err)
	}
	for i := range r.Nodes {
		errs = append(errs, s.readEvents(ctx, &r.Nodes[i]), s.readJournal(ctx, &r.Nodes[i]))
	}
	violations := r.Violations()
	whole, err := json.MarshalIndent(r, "", " ")
	if err := errors.Join(append(errs, err, s.save("record.json", whole),
		s.save("timeline.txt", []byte(strings.Join(r.Timeline(), "\n"))),
		s.save("violations.txt", []byte(strings.Join(violations, "\n"))))...); err != nil {
		result.Error(s.t, err)
	}
	return violations
}

func (s *soak) save(name string, data []byte) error {
	return os.WriteFile(filepath.Join(s.dir, name), data, 0o644)
}

// nodes returns each instance that has ever been in service.
func (s *soak) nodes() (all []soakjudge.Node) {
	ends := map[string]time.Time{}
	for _, e := range s.Since(0, fakeaws.Notice, fakeaws.SpotNotice, fakeaws.BecameShuttingDown) {
		ends[e.Instance] = cmp.Or(ends[e.Instance], e.At)
	}
	for _, e := range s.Since(0, fakeaws.InService) {
		all = append(all, soakjudge.Node{Name: e.Instance, Reads: s.reads.of(e.Instance), InService: soakjudge.Span{From: e.At, To: cmp.Or(ends[e.Instance], time.Now())}})
	}
	return all
}

// joins returns an event for each instance that has entered service in this scene.
func (s *soak) joins() (all []soakjudge.Injected) {
	for _, e := range s.Since(0, fakeaws.InService) {
		if e.At.After(s.scene.From) {
			join := soakjudge.Injected{Span: s.scene.Span, Kind: "join", Node: e.Instance, Cause: "new-node"}
			if s.founders[e.Instance] {
				join.Cause = "new-cluster"
			}
			all = append(all, join)
		}
	}
	return all
}

func (s *soak) readEvents(ctx context.Context, n *soakjudge.Node) error {
	h := s.Host(n.Name)
	if !h.Running() {
		return nil
	}
	out, err := h.Exec(ctx, s.program(), "events", "-o", "json")
	if err != nil {
		return err
	}
	var list struct{ Events []soakjudge.Event }
	if err := json.Unmarshal(out, &list); err != nil || list.Events == nil {
		return errors.Join(fmt.Errorf("quorumd events on %s has printed no list: %s", n.Name, out), err)
	}
	n.Events = list.Events
	text, err := h.Exec(ctx, s.program(), "events")
	return errors.Join(err, s.save(n.Name+".events.json", out), s.save("events.txt", text))
}

func (s *soak) readJournal(ctx context.Context, n *soakjudge.Node) error {
	out, err := s.Host(n.Name).Journal(ctx, agentUnit, "--output=json", "--all")
	if err != nil {
		return err
	}
	var text []byte
	for line := range bytes.Lines(out) {
		var entry struct {
			Micros   int64           `json:"__REALTIME_TIMESTAMP,string"`
			Priority syslog.Priority `json:"PRIORITY,string"`
			Message  string          `json:"MESSAGE"`
			EventID  string          `json:"QUORUMD_EVENT_ID"`
		}
		if err := json.Unmarshal(line, &entry); err != nil {
			return fmt.Errorf("read the journal of %s: %w: %s", n.Name, err, line)
		}
		l := soakjudge.Line{Time: time.UnixMicro(entry.Micros), Message: entry.Message, EventID: entry.EventID, IsWarning: entry.Priority <= syslog.LOG_WARNING}
		if l.IsWarning || l.EventID != "" {
			n.Journal = append(n.Journal, l)
		}
		text = fmt.Appendln(text, l.Time.UTC().Format(time.TimeOnly), l.Message)
	}
	return s.save(n.Name+".journal."+agentUnit, text)
}
