//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/world/clients"
)

// firstLifetime is the lifetime of the certificates with which the clients start. They expire during
// the later stages, so these stages show that the clients read the renewed files.
const firstLifetime = 2 * time.Minute

// onMember runs commands in root's home directory on the oldest member.
func (a *applications) onMember(ctx context.Context, commands string) string {
	a.t.Helper()
	return a.exec(ctx, a.Host(a.Instances()[0].ID), "bash", "-ec", "cd; exec 2>&1\n"+commands)
}

// withLifetime adds --lifetime to each call of quorumd in commands.
func withLifetime(life time.Duration, commands string) string {
	return fmt.Sprintf("quorumd() { command quorumd \"$@\" --lifetime %s; }\n%s", life, commands)
}

// granting answers the questions of grants, and keeps the access of the test's own clients.
func granting(grants string) string {
	return "echo " + clients.Password + " > password\n" + strings.ReplaceAll(grants, " > ", " --keep application --yes > ")
}

// deliver copies files from a member to the clients' machine.
func (a *applications) deliver(ctx context.Context, names ...string) {
	for _, name := range names {
		data, err := a.Host(a.Instances()[0].ID).ReadFile("/root/" + name)
		a.must(err)
		path := clients.Dir + "/" + name
		a.must(a.machine.WriteFile(path+".new", data, 0o644))
		a.exec(ctx, a.machine.Host, "mv", path+".new", path)
	}
}

// issueCertificates runs the grants on a member, and copies the certificates to the clients' machine. That
// machine then issues the certificate of the Go program again.
func (a *applications) issueCertificates(ctx context.Context, life time.Duration) {
	a.awaitOK(ctx)
	out := a.onMember(ctx, withLifetime(life, granting(a.page.Grants)))
	if strings.Count(out, "The certificate expires on ") != 3 || strings.Count(out, "'quorumd status' warns from ") != 3 {
		a.t.Errorf("the commands do not print the dates of three certificates:\n%s", out)
	}
	a.deliver(ctx, "kubernetes.pem", "patroni.pem", "ca.pem")
	a.exec(ctx, a.machine.Host, "env", "--chdir="+clients.Dir, "AWS_ENDPOINT_URL=http://"+a.cfg.awsAddress().String(),
		"AWS_ACCESS_KEY_ID=operator", "AWS_SECRET_ACCESS_KEY=secret", "bash", "-ec", withLifetime(life, a.page.Elsewhere))
}

// renewCertificates replaces the files of the running clients. Then it checks the warning about a
// certificate that no client uses, on a member that has not issued it.
func (a *applications) renewCertificates(ctx context.Context) {
	a.issueCertificates(ctx, time.Hour)
	for _, end := range []string{"quorumd certificate billing > billing.pem", a.page.Forget} {
		a.onMember(ctx, "quorumd certificate billing --lifetime 1s > billing.pem")
		a.awaitCertificateWarning(ctx, true)
		a.onMember(ctx, end)
		a.awaitCertificateWarning(ctx, false)
	}
}

// awaitCertificateWarning waits until both the status and the metric for the alert have the warning,
// or until neither has it.
func (a *applications) awaitCertificateWarning(ctx context.Context, want bool) {
	a.t.Helper()
	h := a.Host(a.Instances()[1].ID)
	for text, command := range map[string][]string{
		"the certificate of billing expire":                   {"quorumd", "status"},
		`quorumd_warning{name="ClientCertificateExpiring"} 1`: {"curl", "-sS", "http://127.0.0.1:9382/metrics"},
	} {
		a.await(ctx, fmt.Sprintf("%s to show %q = %t", command, text, want), func(ctx context.Context) error {
			out, err := h.Exec(ctx, command...)
			if err != nil || strings.Contains(string(out), text) != want {
				return errors.Join(err, fmt.Errorf("the output begins with\n%.2000s", out))
			}
			return nil
		})
	}
}

// awaitOK waits until the agent that gets the commands has seen all members serve.
func (a *applications) awaitOK(ctx context.Context) {
	a.await(ctx, "the status to be OK", func(ctx context.Context) error {
		_, err := a.Host(a.Instances()[0].ID).Exec(ctx, "sh", "-c", "quorumd status | grep '^etcd OK: 3 of 3'")
		return err
	})
}
