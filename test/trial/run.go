package trial

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/test/trial/mission"
	"github.com/quorumd/quorumd/test/trial/plan"
	"github.com/quorumd/quorumd/test/trial/report"
)

// These limits begin when the trial has stopped.
const (
	evidenceWithin = 3 * time.Minute
	deleteWithin   = time.Hour
)

// trial is one run of the program.
type trial struct {
	options
	out     io.Writer
	log     *os.File
	key     []byte
	account plan.Account
	// mission is nil until the client's instance exists, and without steps.
	mission *mission.Mission
	record  plan.Record
}

func (t *trial) printf(format string, args ...any) { fmt.Fprintf(t.out, format, args...) }

func (t *trial) deleteCommand() string {
	return fmt.Sprintf("make aws-trial-delete NAME=%s FLAGS='--region %s'", t.spec.Name, t.spec.AWS.Region)
}

func (t *trial) run(ctx context.Context) int {
	t.printf("The output of all commands goes to %s\n", t.log.Name())
	limited, cancel := context.WithTimeoutCause(ctx, t.limit, fmt.Errorf("the trial has reached its limit of %s", t.limit))
	defer cancel()
	t.live(limited, ctx)
	t.deleteAll(ctx)
	t.record.Ended = true
	path, err := t.save()
	if err != nil {
		t.printf("Cannot write the report: %v\n", err)
		return ExitFailed
	}
	verdict, code := "has passed", ExitPassed
	if t.has(plan.Failed) {
		verdict, code = "has FAILED", ExitFailed
	} else if t.has(plan.Interrupted) {
		verdict, code = "was interrupted", ExitFailed
	}
	t.printf("The trial %s. Please send us its report, which has no secrets and no id of your account:\n  %s\n", verdict, path)
	return code
}

func (t *trial) has(v plan.Verdict) bool {
	return slices.ContainsFunc(t.record.Steps, func(s plan.Step) bool { return s.Verdict == v })
}

// live runs all steps before the deletion. user ends with Ctrl-C, and ctx also at the limit.
func (t *trial) live(ctx, user context.Context) {
	var watching sync.WaitGroup
	defer watching.Wait()
	watch, stop := context.WithCancel(user)
	defer stop()
	goesOn := true
	step := func(name, does string, run func(context.Context) (string, error)) {
		if !goesOn {
			t.record.Steps = append(t.record.Steps, plan.Step{Name: name, Verdict: plan.NotRun, Detail: "the trial had stopped"})
			return
		}
		ctx, cancel := context.WithTimeoutCause(ctx, t.stepLimit, fmt.Errorf("the step has reached its limit of %s", t.stepLimit))
		defer cancel()
		s, err := t.step(ctx, user, name, does, run)
		goesOn = err == nil || errors.As(err, new(mission.NotRun)) || errors.As(err, new(mission.Flaw))
		if s.Verdict == plan.Failed {
			t.gather(user, s)
		}
		_, _ = t.save() // for a run that is killed; the last call reports an error
	}
	step("prepare", "create the network and the client's instance", func(ctx context.Context) (string, error) {
		bucket, err := t.account.Prepare(ctx)
		if err == nil && len(t.steps) > 0 {
			t.mission = mission.New(t.spec, t.account, bucket, t.key)
			watching.Go(func() { t.mission.Watch(watch) })
		}
		return "", err
	})
	step("deploy", "run quorumd init, and deploy its output", func(ctx context.Context) (string, error) {
		endpoint, err := t.account.Deploy(ctx)
		if t.mission != nil {
			t.mission.Endpoint = endpoint
		}
		if err != nil { // otherwise the next step has the findings
			err = errors.Join(err, t.findings())
		}
		return "", err
	})
	for _, s := range t.steps {
		step(s.Name, s.Does, func(ctx context.Context) (string, error) {
			defer func() { maps.Copy(t.record.Versions, t.mission.Versions()) }()
			return t.mission.Do(ctx, s)
		})
	}
	step("delete-group", "delete the group as the manual says", func(ctx context.Context) (string, error) {
		err := t.account.DeleteGroup(ctx)
		return "", errors.Join(err, t.findings(mission.Outage...))
	})
}

func (t *trial) findings(expected ...string) error {
	if t.mission == nil {
		return nil
	}
	return t.mission.Findings(expected...)
}

// step runs, prints and records a step. It does not begin after the end of ctx.
func (t *trial) step(ctx, user context.Context, name, does string, run func(context.Context) (string, error)) (plan.Step, error) {
	s := plan.Step{Name: name, Began: time.Now(), Verdict: plan.Passed}
	t.printf("%s %s: %s\n", s.Began.Format(time.TimeOnly), name, does)
	fmt.Fprintf(t.log, "%s ---- %s: %s\n", s.Began.UTC().Format(time.TimeOnly), name, does)
	err := context.Cause(ctx)
	if err == nil {
		s.Detail, err = run(ctx)
	}
	s.Took = time.Since(s.Began).Round(time.Second)
	switch cause := context.Cause(ctx); {
	case err == nil:
	case user.Err() != nil:
		s.Verdict, s.Detail = plan.Interrupted, err.Error()
	case errors.As(err, new(mission.NotRun)):
		s.Verdict, s.Detail = plan.NotRun, err.Error()
	case cause != nil && !errors.Is(err, cause):
		s.Verdict, s.Detail = plan.Failed, fmt.Sprintf("%v: %v", cause, err)
	default:
		s.Verdict, s.Detail = plan.Failed, err.Error()
	}
	t.record.Steps = append(t.record.Steps, s)
	t.printf("         %s\n", strings.TrimSuffix(fmt.Sprintf("%s after %s: %s", s.Verdict, s.Took, s.Detail), ": "))
	return s, err
}

// gather adds the evidence for a failed step. Each source has its own limit, because it can be the one that has failed.
func (t *trial) gather(user context.Context, failed plan.Step) {
	t.printf("         collecting activities, journals and consoles\n")
	var nodes []plan.Evidence
	var instances []string
	if t.mission != nil {
		ctx, cancel := context.WithTimeout(user, evidenceWithin)
		defer cancel()
		nodes, instances = t.mission.Evidence(ctx, failed.Began), t.mission.Instances()
	}
	ctx, cancel := context.WithTimeout(user, evidenceWithin)
	defer cancel()
	t.addEvidence(slices.Concat(report.Gather(ctx, t.spec.AWS, t.spec.Name, instances), nodes))
}

// addEvidence also adds the trial's own log. A text replaces that of an earlier failure with the same title.
func (t *trial) addEvidence(all []plan.Evidence) {
	log, err := os.ReadFile(t.log.Name())
	if err != nil {
		log = []byte(err.Error())
	}
	for _, e := range append(all, plan.Evidence{Title: "Log of the trial", Text: string(log)}) {
		t.record.Evidence = append(slices.DeleteFunc(t.record.Evidence, func(old plan.Evidence) bool { return old.Title == e.Title }), e)
	}
}

// deleteAll continues after Ctrl-C. It reports whether everything is gone.
func (t *trial) deleteAll(ctx context.Context) bool {
	always := context.WithoutCancel(ctx)
	ctx, cancel := context.WithTimeout(always, deleteWithin)
	defer cancel()
	_, err := t.step(ctx, always, "delete", "delete all that the trial has created", func(ctx context.Context) (_ string, err error) {
		if t.record.Left, err = t.account.Delete(ctx); len(t.record.Left) > 0 {
			err = errors.Join(err, fmt.Errorf("these resources are left:\n  %s", strings.Join(t.record.Left, "\n  ")))
		}
		return "", err
	})
	if err != nil {
		t.addEvidence(nil)
		t.printf("What is left can cost money. To try again, run:\n  %s\n", t.deleteCommand())
	}
	return err == nil
}

// deleteOnly is the second command. It keeps the report of the killed run.
func (t *trial) deleteOnly(ctx context.Context) int {
	if !t.deleteAll(ctx) {
		return ExitFailed
	}
	t.printf("Nothing of %s is left in %s.\n", t.spec.Name, t.spec.AWS.Region)
	return ExitPassed
}

func (t *trial) save() (path string, err error) {
	var text bytes.Buffer
	if err := report.Write(&text, t.record); err != nil {
		return "", err
	}
	path = filepath.Join(t.spec.Dir, "report.md")
	return path, os.WriteFile(path, text.Bytes(), 0o644)
}
