//go:build linux

// Command ci runs the gate that each change must pass, and the sweep that searches for new problems.
//
//	.ci/run                             # installs what is missing, then runs the gate
//	ROTATION=12 .ci/run                 # the gate with the long tests and the seeds of round 12
//	make sweep                          # the sweep
//	go run ./test/ci -only faults,e2e   # some parts of the gate; add -sweep for parts of the sweep
//
// Each part is a target of the Makefile; plan.go lists the parts.
//
// The gate takes at most 25 minutes on two cores. The checkout alone selects its tests and its
// seeds: the simulator's seeds are fixed, and all other choices follow from the round in the file
// .ci/round (package rotation). Earlier runs do not change its result.
//
// The sweep simulates new seeds, runs the fuzz tests, and runs the long tests of the next round.
//
// If a test fails, the next step depends on the kind of its failure (package result):
//
//   - Wrong, for example a lost write: the run fails.
//   - Late, which means a timeout: ci repeats the test once, after all other tests have ended. If
//     it fails again, the run fails.
//   - Not judged, for example because a checker ran out of time: ci repeats the test at most three
//     times.
//
// A slow machine can cause a few late tests, so a run can pass although it repeated tests. A sweep
// still fails if it repeated tests on more than three fleets (test clusters), or if a test that it
// repeated was repeated in three of the last ten runs on this machine, gates included. These limits
// ignore a test if the machine was paused for more than a second while the test ran.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// options are the flags of the command.
type options struct {
	sweep bool
	seeds int
	from  int64
	only  string
}

func main() {
	var o options
	flag.BoolVar(&o.sweep, "sweep", false, "run the sweep instead of the gate")
	flag.IntVar(&o.seeds, "seeds", sweepSeeds, "with -sweep: the number of the simulator's seeds in each mode")
	flag.Int64Var(&o.from, "from", -1, "with -sweep: the first seed, or -1 for the first seed of the round")
	flag.StringVar(&o.only, "only", "", "names of the parts to run, separated by commas (default: all parts)")
	history := flag.String("history", defaultHistory(), "the file with the results of earlier runs")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ok := false
	p, err := o.plan()
	if err == nil {
		ok, err = check(ctx, *history, p)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "ci:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

// plan returns the run that the options select.
func (o options) plan() (plan, error) {
	switch {
	case !o.sweep && (o.seeds != sweepSeeds || o.from != -1):
		return plan{}, errors.New("-seeds and -from need -sweep, because the seeds of the gate are fixed")
	case o.seeds < 1:
		return plan{}, fmt.Errorf("invalid number of seeds %d: must be at least 1", o.seeds)
	case o.from < -1:
		return plan{}, fmt.Errorf("invalid first seed %d: must be at least 0", o.from)
	}
	n, err := round(o.sweep)
	if err != nil {
		return plan{}, err
	}
	p := gatePlan(n)
	if o.sweep {
		p = sweepPlan(n, o.from, o.seeds)
	}
	if o.only == "" {
		return p, nil
	}
	return p.only(strings.Split(o.only, ","))
}

// check runs the parts and prints the result. ok reports whether the run passed.
func check(ctx context.Context, historyFile string, p plan) (ok bool, err error) {
	var past history
	if p.sweep {
		if past, err = readHistory(historyFile); err != nil {
			return false, err
		}
	}
	if err := os.MkdirAll(p.logs(), 0o755); err != nil {
		return false, err
	}
	temp, err := memoryDir()
	if err != nil {
		return false, err
	}
	defer func() {
		if temp != "" {
			err = errors.Join(err, os.RemoveAll(temp))
		}
	}()
	r := &runner{plan: p, temp: temp, began: time.Now()}
	r.runAll(ctx)
	if ctx.Err() != nil {
		return false, errors.New("interrupted")
	}
	now := run{Number: p.round, Commit: commit(), Began: r.began, Seconds: int(time.Since(r.began).Seconds()), Repeated: r.repeatedTests()}
	if err := record(historyFile, now); err != nil {
		r.say("this run is missing in the history: %v", err) // the change has not caused this
	}
	var why []string
	if p.sweep {
		why = past.reasonsToFail(now)
	}
	return r.report(why), nil
}
