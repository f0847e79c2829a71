//go:build faults && linux

package faults

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/freecpu"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

var record = flag.String("record", "", "write the metrics of real faults to this file, as a test for promtool")

const (
	// scrapeEvery is the time between two reads of the metrics.
	scrapeEvery = 5 * time.Second
	// recordFor is the duration of a recording. In this time, every agent notices the fault.
	recordFor = 90 * time.Second
	// repeatFor is how long the test for promtool repeats the last recorded values. It is much
	// longer than the recording, because some alerts fire only after many minutes.
	repeatFor = time.Hour
)

// recordedFault is a fault with the alerts that it must cause. The map want contains the alerts
// that must fire at certain times, for example 15 minutes after the start of the recording.
type recordedFault struct {
	name  string
	size  int
	fault func(*world) error
	want  map[time.Duration][]string
}

func recordedFaults() []recordedFault {
	noLaunch := func(w *world) error { return w.Cloud.Suspend(processhosts.Group, fakeaws.ProcessLaunch) }
	lost := func(w *world) error {
		ids, _ := w.followers()
		return errors.Join(noLaunch(w), w.Lose(ids[0]))
	}
	return []recordedFault{
		{"the leader's instance is replaced", 3, replaceLeader, map[time.Duration][]string{
			time.Minute: nil, 10 * time.Minute: nil, 45 * time.Minute: nil}},
		{"a machine of three is lost, and the group launches no instances", 3, lost, map[time.Duration][]string{
			5 * time.Minute: nil, 15 * time.Minute: {"EtcdAtRisk", "QuorumdWarning"}, 45 * time.Minute: {"EtcdAtRisk", "QuorumdWarning"}}},
		{"a machine of five is lost, and the group launches no instances", 5, lost, map[time.Duration][]string{
			15 * time.Minute: {"QuorumdWarning"}, 45 * time.Minute: {"EtcdDegraded", "QuorumdWarning"}}},
		{"two machines of three lose power", 3, func(w *world) error {
			ids, _ := w.followers()
			return errors.Join(w.PowerOff(ids[0]), w.PowerOff(ids[1]))
		}, map[time.Duration][]string{90 * time.Second: {"EtcdDown"}, 15 * time.Minute: {"EtcdDown", "QuorumdDown", "QuorumdWarning"}}},
		{"an agent hangs", 3, func(w *world) error {
			ids, _ := w.followers()
			return w.Host(ids[0]).Machine().KillUnit(processhosts.AgentUnit, syscall.SIGSTOP)
		}, map[time.Duration][]string{2 * time.Minute: nil, 15 * time.Minute: {"QuorumdDown"}}},
		{"the terminate hook is deleted", 3, func(w *world) error {
			ids, _ := w.followers()
			// Restart an agent, because a running agent reads the hooks only every ten minutes.
			return errors.Join(w.Cloud.DeleteHook(processhosts.Group, processhosts.TerminateHook), w.KillAgent(ids[0]))
		}, map[time.Duration][]string{time.Minute: nil, 15 * time.Minute: {"QuorumdWarning"}}},
		{"a group without backups is scaled to zero", 3, func(w *world) error { return w.Scale(0) }, map[time.Duration][]string{
			5 * time.Minute: nil, 15 * time.Minute: {"EtcdAtRisk"}, 45 * time.Minute: {"EtcdAtRisk"}}},
	}
}

// TestRecord causes real faults, and reads the metrics of the agents as Prometheus does. It writes
// the metrics to the file that the flag -record names:
//
//	make faults RUN=TestRecord FLAGS="-record $PWD/agent/status/monitoring/recorded_test.yaml"
//
// The tests of package monitoring use this file to check the alerts.
func TestRecord(t *testing.T) {
	if *record == "" {
		t.Skip("set -record to run this test")
	}
	rules, err := os.ReadFile("../../../agent/status/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`\bquorumd_\w+`).FindAllString(string(rules), -1)
	bin, err := processhosts.Build(t.Context(), *etcd, *quorumd, os.Stderr)
	if err != nil {
		result.Fatal(t, err)
	}
	all := recordedFaults()
	texts := make([]string, len(all))
	t.Run("faults", func(t *testing.T) {
		for i, r := range all {
			t.Run(r.name, func(t *testing.T) {
				t.Parallel()
				done, err := freecpu.Await(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer done()
				texts[i] = r.play(t, bin, used)
			})
		}
	})
	text := "# Written by TestRecord in test/fleets/faults, from real agents and real faults. The last values continue for an hour.\n" +
		"rule_files: [alerts.yaml]\nevaluation_interval: 15s\ntests:\n" + strings.Join(texts, "")
	if !t.Failed() {
		if err := os.WriteFile(*record, []byte(text), 0o644); err != nil {
			t.Error(err)
		}
	}
}

// play causes the fault, records the metrics, and returns them as a test for promtool.
func (r recordedFault) play(t *testing.T, bin processhosts.Binaries, used []string) string {
	w := newWorld(t, bin, func(c *processhosts.Config) {
		c.Hook, c.AgentEnv = 10*time.Minute, append(c.AgentEnv, "QUORUMD_LIFECYCLE_ZERO_WAIT=1s")
	}, time.Second)
	defer w.close(t)
	w.form(t, r.size)
	w.ctx = t.Context()
	s := scrapes{names: map[string]string{}, series: map[string][]float64{}}
	began := time.Now()
	tick := time.NewTicker(scrapeEvery)
	defer tick.Stop()
	for n := 0; time.Since(began) < recordFor; n++ {
		if n == 1 {
			if err := r.fault(w); err != nil {
				result.Fatal(t, err)
			}
		}
		s.add(w, began, n, used)
		<-tick.C
	}
	return s.test(r)
}

// absent marks a scrape in which a series is missing.
const absent = -1

// scrapes contains the values of all series. Each series has one value for each scrape.
type scrapes struct {
	names  map[string]string // name of each instance in the file, by instance id; the ids change with each recording
	series map[string][]float64
}

func (s *scrapes) add(w *world, began time.Time, n int, used []string) {
	found := map[string]float64{}
	for _, inst := range w.Instances() {
		if inst.State != fakeaws.Running { // Prometheus finds only running instances
			continue
		}
		if s.names[inst.ID] == "" {
			s.names[inst.ID] = "node" + strconv.Itoa(len(s.names)+1)
		}
		labels := fmt.Sprintf(`job="quorumd",instance=%q`, s.names[inst.ID])
		text, err := []byte(nil), errors.New("the machine is off")
		if h := w.Host(inst.ID); h != nil && h.Machine() != nil {
			text, err = h.Get(w.ctx, h.MetricsURL())
		}
		found["up{"+labels+"}"] = 0
		if err == nil {
			found["up{"+labels+"}"] = 1
		}
		addMetrics(found, string(text), labels, began, used)
	}
	for key := range found {
		if s.series[key] == nil {
			s.series[key] = slices.Repeat([]float64{absent}, n)
		}
	}
	for key := range s.series {
		v, ok := found[key]
		if !ok {
			v = absent
		}
		s.series[key] = append(s.series[key], v)
	}
}

// addMetrics adds the metrics of one agent to found, but only those that the alerts use.
func addMetrics(found map[string]float64, text, labels string, began time.Time, used []string) {
	for _, m := range regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? (\S+)$`).FindAllStringSubmatch(text, -1) {
		v, err := strconv.ParseFloat(m[3], 64)
		if err != nil || !slices.Contains(used, m[1]) || strings.Contains(m[2], "concern=") && !strings.Contains(m[2], `concern="election"`) {
			continue
		}
		if strings.HasSuffix(m[1], "_timestamp_seconds") { // promtool starts its clock at 0
			v = max(0, v-float64(began.Unix()))
		}
		found[strings.TrimSuffix(m[1]+"{"+labels+","+m[2], ",")+"}"] = float64(int(v))
	}
}

// test returns a test for promtool, with all series and the expected alerts.
func (s *scrapes) test(r recordedFault) string {
	var b strings.Builder
	fmt.Fprintf(&b, "- name: %s\n  interval: %s\n  input_series:\n", r.name, scrapeEvery)
	for _, key := range slices.Sorted(maps.Keys(s.series)) {
		if values := notation(key, s.series[key]); values != "" {
			fmt.Fprintf(&b, "  - {series: '%s', values: '%s'}\n", key, values)
		}
	}
	fmt.Fprintf(&b, "  promql_expr_test:\n")
	for _, at := range slices.Sorted(maps.Keys(r.want)) {
		fmt.Fprintf(&b, "  - expr: group by (alertname) (ALERTS{alertstate=\"firing\"})\n    eval_time: %s\n    exp_samples:", at)
		for _, name := range r.want[at] {
			fmt.Fprintf(&b, "\n    - {labels: '{alertname=%q}', value: 1}", name)
		}
		if len(r.want[at]) == 0 {
			fmt.Fprint(&b, " []")
		}
		fmt.Fprintln(&b)
	}
	return b.String()
}

// notation returns the values of a series in promtool's notation, for example "1x10". It repeats
// the last value for the duration repeatFor. The exception is the time of an agent's last decision,
// which increases with each scrape while the agent runs.
func notation(key string, values []float64) string {
	var out []string
	for i := 0; i < len(values); {
		n := 1
		for i+n < len(values) && values[i+n] == values[i] {
			n++
		}
		last := i+n == len(values)
		switch v := values[i]; {
		case v == absent && i > 0:
			out = append(out, "stale")
			if n > 1 && !last {
				out = append(out, fmt.Sprintf("_x%d", n-1))
			}
		case v == absent:
			out = append(out, fmt.Sprintf("_x%d", n))
		case last && n == 1 && strings.HasPrefix(key, "quorumd_last_pass_"):
			out = append(out, fmt.Sprintf("%g+%gx%d", v, scrapeEvery.Seconds(), repeatFor/scrapeEvery))
		case last:
			out = append(out, fmt.Sprintf("%gx%d", v, n+int(repeatFor/scrapeEvery)))
		case n == 1:
			out = append(out, fmt.Sprintf("%g", v))
		default:
			out = append(out, fmt.Sprintf("%gx%d", v, n-1))
		}
		i += n
	}
	return strings.Join(out, " ")
}
