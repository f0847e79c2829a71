//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

func TestQuantile(t *testing.T) {
	for _, c := range []struct {
		samples []float64
		q, want float64
	}{
		{nil, 0.5, 0}, {[]float64{7}, 0.9, 7}, {[]float64{3, 1, 2}, 0.5, 2},
		{[]float64{1, 2}, 0.5, 1.5}, {[]float64{10, 0, 5, 2.5, 7.5}, 0.9, 9}, {[]float64{1, 2, 3}, 1, 3},
	} {
		if got := quantile(c.samples, c.q); got != c.want {
			t.Errorf("quantile %v of %v is %v, want %v", c.q, c.samples, got, c.want)
		}
	}
}

func TestTable(t *testing.T) {
	b := &bench{progress: io.Discard}
	b.add("a", "fast", "s", []float64{1, 1.5, 2}).atMost(2)
	b.add("a", "ratio", "x", []float64{40}).atLeast(50)
	b.add("b", "nothing", "ms", nil)
	b.add("b", "no unit", "", []float64{6})
	var out bytes.Buffer
	if err := printTable(&out, b.results); err != nil {
		t.Fatal(err)
	}
	want := `| part | what | median | p90 | n | limit | within limit |
|---|---|--:|--:|--:|--:|---|
| a | fast | 1.50 s | 1.90 s | 3 | ≤ 2 s | yes |
| a | ratio | 40 x | 40 x | 1 | ≥ 50 x | **no** |
| b | nothing | 0 ms | 0 ms | 0 |  |  |
| b | no unit | 6 | 6 | 1 |  |  |
`
	if diff := cmp.Diff(want, out.String()); diff != "" {
		t.Error(diff)
	}
	if err := missedLimits(b.results[:1]); err != nil {
		t.Errorf("missedLimits returned an error for a row within its limit: %v", err)
	}
	if missedLimits(b.results) == nil {
		t.Error("missedLimits returned no error for a row that misses its limit")
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{{"--nonsense"}, {"extra"}, {"--parts", "everything"}, {"--samples", "0"}} {
		root := newRoot()
		root.SetArgs(args)
		if got := exitCode(root.ExecuteContext(t.Context())); got != 2 {
			t.Errorf("with the arguments %v, the exit code is %d, want 2", args, got)
		}
	}
	if got := exitCode(context.Canceled); got != 130 {
		t.Errorf("interrupted run: exit code %d, want 130", got)
	}
	if got := exitCode(errors.New("missed")); got != 1 {
		t.Errorf("missed limit: exit code %d, want 1", got)
	}
}

func TestActionTime(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	lines := []processhosts.Line{
		{Msg: processhosts.Acting, At: at(0)}, {Msg: processhosts.Acted, At: at(150)}, // only 50 ms count, because the measurement starts at 100 ms
		{Msg: processhosts.Decided, At: at(160)},
		{Msg: processhosts.Acting, At: at(200)}, {Msg: processhosts.Failed, At: at(210)},
		{Msg: processhosts.Acting, At: at(290)}, // no end in the log, so the action counts until 300 ms
	}
	if got := actionTime(lines, at(100), at(300)); got != 70*time.Millisecond {
		t.Errorf("time spent in actions: got %s, want 70ms", got)
	}
}

func TestProc(t *testing.T) {
	if _, err := cpuTime(os.Getpid()); err != nil {
		t.Error(err)
	}
	if kib, err := peakKiB(os.Getpid()); err != nil {
		t.Error(err)
	} else if kib < 1000 {
		t.Errorf("peakKiB returned %v KiB for this process, want at least 1000", kib)
	}
}

// TestReplaceBare checks that replaceBare replaces the only member of a cluster without agents.
func TestReplaceBare(t *testing.T) {
	long.Test(t)
	dir, err := checkout.Etcd(t.Context(), "3.6", t.Output())
	if err != nil {
		t.Fatal(err)
	}
	b := &bench{options: options{samples: 1}, bin: processhosts.Binaries{Etcd: filepath.Join(dir, "etcd")}, progress: t.Output()}
	seconds, serves, err := b.replaceBare(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(seconds) != 1 || len(serves) != 1 {
		t.Errorf("got the replacement times %v and the startup times %v, want one of each",
			seconds, serves)
	}
	t.Logf("seconds from the start of the new member until it serves clients: %v", serves)
}
