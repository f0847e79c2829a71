//go:build linux

// Command ci runs the gate, the two checks and the sweep. The Makefile calls it:
//
//	make ci                     # the gate, which each change must pass; .ci/run calls it
//	make check                  # all tests that need no large system
//	make check-systems          # Terraform, QEMU, containers, real clients and etcd's robustness suite
//	make sweep                  # new seeds and fuzzing
//	make check ONLY=faults,e2e  # some parts of a run
//
// Each part is a target of the Makefile; plan.go lists the parts. Except in the sweep, the checkout alone
// selects the tests and their seeds. A run continues after a failure, and ends with one table.
//
// If a test fails, the next step depends on the kind of its failure (package result):
//
//   - Wrong, for example a lost write: the run fails, and the test is not repeated.
//   - A lapse, such as a wrong status: like Late if ci has measured an overload while the lapse
//     lasted (load.go), and otherwise like Wrong.
//   - Late, which means a timeout: ci repeats the test once, after all other tests have ended. If
//     it fails again, the run fails.
//   - Not judged, for example because a checker ran out of time: ci repeats the test at most three
//     times.
//
// A skipped test fails the run, unless it has passed in another part, or skips.go gives the reason. So does a
// test of which make test has run only a part (package long).
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// options are the flags of the command.
type options struct {
	run   string
	only  string
	seeds int
	from  int64
	// tests is the value of the variable RUN, which only the target of a single part accepts.
	tests string
}

func main() {
	var o options
	flag.StringVar(&o.run, "run", gate, "the run, by its target in the Makefile: ci, check, check-systems or sweep")
	flag.StringVar(&o.only, "only", "", "names of the parts to run, separated by commas (default: all parts)")
	flag.IntVar(&o.seeds, "seeds", sweepSeeds, "for the sweep: the number of the simulator's seeds in each mode")
	flag.Int64Var(&o.from, "from", -1, "for the sweep: the first seed, or -1 to derive it from the time")
	onlyCheck := flag.Bool("n", false, "check the other flags, and run nothing")
	flag.Parse()
	o.tests = os.Getenv("RUN")
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ok := true
	p, err := o.plan(time.Now())
	if err == nil && !*onlyCheck {
		ok, err = execute(ctx, p, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "ci:", err)
	}
	if err != nil || !ok {
		os.Exit(1)
	}
}

// plan returns the run that the options select.
func (o options) plan(now time.Time) (p plan, err error) {
	switch {
	case o.run != sweep && (o.seeds != sweepSeeds || o.from != -1):
		return plan{}, errors.New("-seeds and -from need -run sweep, because the seeds of the other runs are fixed")
	case o.tests != "":
		return plan{}, errors.New("RUN selects tests only for the target of one part, for example: make faults RUN=TestFaults/matrix/leaving")
	case o.seeds < 1:
		return plan{}, fmt.Errorf("invalid number of seeds %d: must be at least 1", o.seeds)
	case o.from < -1:
		return plan{}, fmt.Errorf("invalid first seed %d: must be at least 0", o.from)
	}
	switch o.run {
	case gate:
		p = gatePlan()
	case check:
		p = checkPlan()
	case systems:
		p = systemsPlan()
	case sweep:
		if o.from == -1 {
			o.from = now.Unix() * 10 // a sweep takes far more than a tenth of a second for each seed
		}
		p = sweepPlan(o.from, o.seeds)
	default:
		return plan{}, fmt.Errorf("unknown run %q: must be %s, %s, %s or %s", o.run, gate, check, systems, sweep)
	}
	if o.only == "" {
		return p, nil
	}
	return p.only(strings.Split(o.only, ","))
}

// execute runs the parts and prints the result. ok reports whether the run passed.
func execute(ctx context.Context, p plan, out io.Writer) (ok bool, err error) {
	if err := os.MkdirAll(p.logs(), 0o755); err != nil {
		return false, err
	}
	temp := ""
	if !p.onDisk {
		if temp, err = memoryDir(); err != nil {
			return false, err
		}
	}
	defer func() {
		if temp != "" {
			err = errors.Join(err, os.RemoveAll(temp))
		}
	}()
	r := &runner{plan: p, temp: temp, out: out, began: time.Now()}
	r.runAll(ctx)
	if ctx.Err() != nil {
		return false, errors.New("interrupted")
	}
	return r.report(), nil
}
