package account

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/model/shell"
)

// execute runs a program in its own process group. So Ctrl-C reaches only the trial, and no child of the program can
// still create something after the context has ended. The deletion does not need Terraform's state.
func (a *Account) execute(ctx context.Context, stdout, stderr io.Writer, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "AWS_REGION="+a.spec.AWS.Region, "AWS_DEFAULT_REGION="+a.spec.AWS.Region,
		"AWS_PAGER=", "AWS_CLI_AUTO_PROMPT=off", "TF_INPUT=0", "TF_IN_AUTOMATION=1", "CHECKPOINT_DISABLE=1")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdout, stderr, 10*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// run runs a command of the manual, and logs its output. An error has the last lines of that.
func (a *Account) run(ctx context.Context, program string, args ...string) error {
	a.logf("%s", shell.Command("$", append([]string{program}, args...)...))
	var out strings.Builder
	both := io.MultiWriter(&out, a.spec.Log)
	if err := a.execute(ctx, both, both, program, args...); err != nil {
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		return fmt.Errorf("%s: %w\n%s", filepath.Base(program), err, strings.Join(lines[max(0, len(lines)-60):], "\n"))
	}
	return nil
}

// output returns what a program prints.
func (a *Account) output(ctx context.Context, program string, args ...string) (string, error) {
	var stdout, stderr strings.Builder
	if err := a.execute(ctx, &stdout, &stderr, program, args...); err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", filepath.Base(program), strings.Join(args[:min(2, len(args))], " "), err, strings.Join(strings.Fields(stderr.String()), " "))
	}
	return strings.TrimSpace(stdout.String()), nil
}

// cli calls the AWS CLI, and returns the words of its answer.
func (a *Account) cli(ctx context.Context, args ...string) ([]string, error) {
	out, err := a.output(ctx, "aws", slices.Concat(args, []string{"--output", "text"})...)
	return slices.DeleteFunc(strings.Fields(out), func(word string) bool { return word == "None" }), err
}
