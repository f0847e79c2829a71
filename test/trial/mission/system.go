package mission

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// This file has the steps that try the operating system.

func (m *Mission) onFlatcar() bool { return m.spec.System == "flatcar" }

// WhyNoLogin returns why the step login cannot run on this computer or with this system, or nil.
func WhyNoLogin(system string) error {
	if system != "flatcar" {
		return errors.New("this system has no agent for Session Manager, so only SSH is tried")
	}
	if _, err := exec.LookPath("session-manager-plugin"); err != nil {
		return errors.New("this computer lacks the AWS CLI's plugin for Session Manager, so only SSH is tried")
	}
	return nil
}

// login opens a session as the manual says. The agent of Session Manager can need some minutes to register.
func (m *Mission) login(ctx context.Context) error {
	if err := WhyNoLogin(m.spec.System); err != nil {
		return NotRun{err}
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := m.until(ctx, "a session on "+m.nodes[0], m.trySession); err != nil {
		return Flaw{err}
	}
	return nil
}

func (m *Mission) trySession(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// The plugin fails at the end of its input, so the pipe stays open until the shell exits.
	input, keys, err := os.Pipe()
	if err != nil {
		return err
	}
	defer input.Close()
	defer keys.Close()
	cmd := exec.CommandContext(ctx, "aws", "ssm", "start-session", "--region", m.spec.AWS.Region, "--target", m.nodes[0])
	var out bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = input, &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // the plugin must not change the user's terminal
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if _, err := keys.WriteString("sudo /opt/bin/quorumd health; echo \"exit code $?\"; exit\n"); err != nil {
		return err
	}
	err = cmd.Run()
	if !strings.Contains(out.String(), "exit code 0") {
		return fmt.Errorf("%s: %v\n%s", cmd, err, &out)
	}
	m.logf("%s\n%s", cmd, &out)
	return nil
}

const (
	updateEngine = "busctl call com.coreos.update1 /com/coreos/update1 com.coreos.update1.Manager "
	// update_engine sets the time of its last check only after a valid response. It ignores a request while it is busy.
	flatcarHasChecked = updateEngine + "AttemptUpdate; status=$(" + updateEngine + `GetStatus); echo "$status"; set -- $status; test "$2" -gt 0`
	// Zincati counts a check when it begins, and checks every five minutes until it finds an update.
	zincatiHasChecked = `systemctl show --property StatusText zincati | grep -E 'found update|update staged' ||
		socat -u UNIX-CONNECT:/run/zincati/public/metrics.promsock - |
		awk '/^zincati_cincinnati_update_checks_/ { print; n += /errors/ ? -$2 : $2 } END { exit n < 2 }'`
)

func (m *Mission) checkForUpdates(ctx context.Context) error {
	script := flatcarHasChecked
	if !m.onFlatcar() {
		script = zincatiHasChecked
	}
	ctx, cancel := context.WithTimeout(ctx, 12*time.Minute)
	defer cancel()
	node := m.followers()[0]
	if err := m.until(ctx, "a successful check for updates", func(ctx context.Context) error {
		_, err := m.run(ctx, script, node)
		return err
	}); err != nil {
		return Flaw{err}
	}
	return nil
}
