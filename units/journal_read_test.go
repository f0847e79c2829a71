package units

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestLastLines(t *testing.T) {
	const attempt = `Starting etcd-member.service - etcd member...
{"level":"info","ts":"%[1]d","caller":"flags/flag.go:113","msg":"recognized and used environment variable","variable-name":"ETCD_A","variable-value":"secret"}
{"level":"warn","ts":"%[1]d","caller":"flags/flag.go:93","msg":"unrecognized environment variable","environment-variable":"ETCD_B=secret"}
{"level":"fatal","ts":"%[1]d","caller":"etcdmain/etcd.go:183","msg":"discovery failed","error":"address in use","stacktrace":"main.main"}
etcd-member.service: Failed with result 'exit-code'.
etcd-member.service: Scheduled restart job, restart counter is at %[1]d.
`
	journal := strings.Repeat("ä", 500) + "\n"
	for i := range 5 {
		journal += fmt.Sprintf(attempt, i)
	}
	want := []string{strings.Repeat("ä", maxLine) + " ...", "Starting etcd-member.service - etcd member...",
		`"discovery failed","error":"address in use"`, "etcd-member.service: Failed with result 'exit-code'."}
	if d := cmp.Diff(want, lastLines(journal)); d != "" {
		t.Errorf("lines (-want +got):\n%s", d)
	}
	if got := lastLines("1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n11\n"); len(got) != linesShown || got[0] != "2" {
		t.Errorf("got %q, want the last %d lines", got, linesShown)
	}
}

func TestParseEntries(t *testing.T) {
	const journal = `{"__CURSOR":"s=1","MESSAGE":"panic: x","_SYSTEMD_INVOCATION_ID":"a"}
{"MESSAGE":"etcd.service: Failed with result 'exit-code'.","UNIT":"etcd.service","INVOCATION_ID":"a"}
{"MESSAGE":[27,255],"_SYSTEMD_INVOCATION_ID":"a"}
{"MESSAGE":"Process 7 (etcd) dumped core.","COREDUMP_UNIT":"etcd.service","_SYSTEMD_INVOCATION_ID":"of systemd-coredump"}
{"MESSAGE":"etcd.service: a line that only looks like systemd's"}
`
	want := []JournalEntry{{"panic: x", false, "a"}, {"etcd.service: Failed with result 'exit-code'.", true, "a"},
		{"Process 7 (etcd) dumped core.", true, ""}, {"etcd.service: a line that only looks like systemd's", false, ""}}
	if d := cmp.Diff(want, parseEntries(journal)); d != "" {
		t.Errorf("entries (-want +got):\n%s", d)
	}
}
