// Package trial is make aws-trial. It deploys a cluster in the user's account, lets it live through the steps of
// package mission, deletes everything, and writes a report.
//
// TestSystemsTrial in test/hosts/e2e runs it against the emulated group, and test/deploy/terraform on moto.
package trial

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/spf13/pflag"
	"golang.org/x/crypto/ssh"

	"github.com/quorumd/quorumd/test/trial/mission"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// Env is the world around the program.
type Env struct {
	Args []string
	In   io.Reader
	Out  io.Writer
	// AWS returns the credentials. region is empty unless the user has named one.
	AWS     func(ctx context.Context, region string) (aws.Config, error)
	Account func(plan.Spec) plan.Account
}

// These are the exit codes.
const (
	ExitPassed = 0
	ExitFailed = 1
	// ExitNotBegun means that nothing was created.
	ExitNotBegun = 2
)

// Main runs the program, and returns its exit code. If ctx ends, it still deletes what it has created.
func Main(ctx context.Context, env Env) int {
	o, err := parse(env.Args, env.Out)
	if errors.Is(err, pflag.ErrHelp) {
		return ExitPassed
	}
	t := &trial{options: o, out: env.Out}
	if err == nil {
		err = t.open(ctx, env)
	}
	if err != nil {
		fmt.Fprintln(env.Out, "aws-trial:", err)
		return ExitNotBegun
	}
	defer t.log.Close()
	if o.delete != "" {
		return t.deleteOnly(ctx)
	}
	if err := t.agree(ctx, env.In); err != nil {
		fmt.Fprintf(env.Out, "aws-trial: %v\nNothing was created.\n", err)
		_ = os.RemoveAll(t.spec.Dir) // it is new, and has only the log
		return ExitNotBegun
	}
	return t.run(ctx)
}

// open completes the spec, and creates the trial's directory.
func (t *trial) open(ctx context.Context, env Env) (err error) {
	s := &t.spec
	if s.AWS, err = env.AWS(ctx, t.region); err != nil {
		return err
	}
	if s.AWS.Region == "" {
		return errors.New("no region: set AWS_REGION, or add --region")
	}
	if s.Name = t.delete; s.Name == "" {
		s.Name = plan.Prefix + strings.ToLower(rand.Text()[:8])
	}
	s.Dir = filepath.Join(s.Dir, s.Name)
	for _, path := range []*string{&s.Dir, &s.Quorumd, &s.Agent, &s.Client} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	if s.PublicKey, t.key, err = newKey(); err != nil {
		return err
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	if t.log, err = os.OpenFile(filepath.Join(s.Dir, "log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return err
	}
	s.Log = t.log
	t.account = env.Account(*s)
	return nil
}

// newKey returns a key for SSH, which is never saved on this computer.
func newKey() (public string, private []byte, err error) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return "", nil, err
	}
	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		return "", nil, err
	}
	block, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		return "", nil, err
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(signer.PublicKey()))), pem.EncodeToMemory(block), nil
}

// agree says what the trial will create and cost, and asks.
func (t *trial) agree(ctx context.Context, in io.Reader) error {
	offer, err := t.account.Check(ctx)
	if err != nil {
		return err
	}
	t.record = plan.Record{Spec: t.spec, Account: offer.Account, Versions: map[string]string{}}
	maps.Copy(t.record.Versions, offer.Versions)
	t.printf("The trial %s creates this in the account %s, in %s:\n  %s\n\n", t.spec.Name, offer.Account, t.spec.AWS.Region, strings.Join(offer.Creates, "\n  "))
	if len(t.steps) > 0 {
		t.printf("It then takes these steps:\n")
	}
	for _, s := range t.steps {
		t.printf("  %-11s %s\n", s.Name, s.Does)
	}
	if err := mission.WhyNoLogin(t.spec.System); err != nil && slices.ContainsFunc(t.steps, func(s mission.Step) bool { return s.Name == "login" }) {
		t.printf("The step login will not run: %v.\n", err)
	}
	t.printf(`
That costs about $%.2f an hour. Expect two hours for all steps, so keep this computer awake and its credentials valid.
The trial deletes everything at its end, after a failure or Ctrl-C, and at the latest after %s, which would cost $%.2f.
If it is killed, the resources stay until you run:
  %s

`, offer.DollarsPerHour, t.limit, offer.DollarsPerHour*t.limit.Hours(), t.deleteCommand())
	if t.yes {
		return nil
	}
	t.printf("Type yes to begin: ")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(in).ReadString('\n') // the end of the input means no
		answer <- line
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case line := <-answer:
		if !strings.EqualFold(strings.TrimSpace(line), "yes") {
			return errors.New("the answer was not yes")
		}
		return nil
	}
}
