package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int
	}{
		{nil, 0},
		{errors.New("a write is lost"), 1},
		{fmt.Errorf("wait: %w", context.DeadlineExceeded), 1},
		{fmt.Errorf("wait: %w", context.Canceled), 130},
	} {
		if got := exitCode(c.err); got != c.want {
			t.Errorf("the error %v gives the exit code %d, want %d", c.err, got, c.want)
		}
	}
	for _, args := range [][]string{
		{"--nonsense"}, {"extra"}, {"run", "extra"}, {"run", "--replace", "never"}, {"aws", "--nonsense"}, {"run", "--timeout", "soon"},
	} {
		root := newRoot()
		root.SetArgs(args)
		root.SetOut(io.Discard)
		if got := exitCode(root.ExecuteContext(t.Context())); got != 2 {
			t.Errorf("the arguments %v give the exit code %d, want 2", args, got)
		}
	}
}

func TestPlainLines(t *testing.T) {
	var out bytes.Buffer
	s := newScreen(&out, false, nil) // no terminal
	s.block = func() []string { t.Error("the live block was created without a terminal"); return nil }
	s.chapter("one")
	s.say("h1", "does\n%d things", 2)
	s.repaint(t.Context()) // returns immediately
	s.end()
	got := regexp.MustCompile(`\d+\.\d\d`).ReplaceAllString(out.String(), "T")
	if want := "   Ts  == one\n   Ts  h1     does; 2 things\n"; got != want {
		t.Errorf("timeline without a terminal (-want +got):\n%s", cmp.Diff(want, got))
	}
}

func TestDurations(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(s), 0) }
	hook, voter := durations(at(100), []fakeaws.Event{
		{At: at(101), Kind: fakeaws.Notice, Instance: "a"},
		{At: at(102), Kind: fakeaws.Notice, Instance: "b"},
		{At: at(103), Kind: fakeaws.HookCompleted, Instance: "c", Transition: fakeaws.Launching},
		{At: at(104), Kind: fakeaws.InService, Instance: "c"},
		{At: at(105), Kind: fakeaws.HookCompleted, Instance: "b", Transition: fakeaws.Terminating},
		{At: at(107), Kind: fakeaws.HookCompleted, Instance: "a", Transition: fakeaws.Terminating},
	})
	if hook != 6*time.Second || voter != 4*time.Second {
		t.Errorf("durations returned %s from the notice to the completed hook and %s to the new voter, want 6s and 4s", hook, voter)
	}
	if hook, voter := durations(at(0), nil); hook != 0 || voter != 0 {
		t.Errorf("durations without events returned %s and %s, want 0", hook, voter)
	}
}

type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestClosedOutput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	newScreen(brokenPipe{}, true, cancel).say("h1", "a line that cannot be written")
	if ctx.Err() == nil {
		t.Error("the demo continues although its output is closed")
	}
}

func TestGist(t *testing.T) {
	for text, want := range map[string]string{
		"add learner i-1: http://a: etcdserver: unhealthy cluster; http://b: connection refused": "etcdserver: unhealthy cluster",
		"acquire lock: no free slot: i-1 holds the lock":                                         "acquire lock: no free slot: i-1 holds the lock",
	} {
		if got := gist(text); got != want {
			t.Errorf("gist of %q is %q, want %q", text, got, want)
		}
	}
}
