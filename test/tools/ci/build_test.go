//go:build linux

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// dryMake returns what make would do on a kind of computer.
func dryMake(t *testing.T, computer, variables string, args ...string) (string, error) {
	cmd := exec.CommandContext(t.Context(), "make", "-n", "-C", "../../..", "VERSION=v0", "EARLIER=", "COMPUTER="+computer)
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(strings.Fields(variables), "PATH="+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestWhatBuildWrites(t *testing.T) {
	build := regexp.MustCompile(`GOOS=(\w+) GOARCH=(\w+) .* -o bin/(\S+)`)
	const amd64, arm64 = "linux/amd64/quorumd-linux-amd64", "linux/arm64/quorumd-linux-arm64"
	const pc, mac = "linux/amd64/quorumd ", "darwin/arm64/quorumd "
	for _, c := range []struct{ computer, variables, earlier, want string }{
		{"linux-amd64", "", "", "linux/amd64/quorumd"},
		{"linux-arm64", "", "", "linux/arm64/quorumd"},
		{"linux-amd64", "", "bin/quorumd-linux-arm64", pc + arm64},
		{"linux-amd64", "GOARCH=arm64", "", pc + arm64},
		{"linux-amd64", "GOOS=linux GOARCH=aarch64", "", pc + arm64},
		{"linux-amd64", "GOARCH=x86_64", "", pc + amd64},
		{"linux-amd64", "GOOS=darwin", "", pc + "darwin/amd64/quorumd-darwin-amd64"},
		{"darwin-arm64", "", "", mac + amd64},
		{"darwin-arm64", "GOARCH=amd64", "", mac + amd64},
		{"darwin-arm64", "GOARCH=arm64", "", mac + arm64},
	} {
		out, err := dryMake(t, c.computer, c.variables, "build", "EARLIER="+c.earlier)
		var got []string
		for _, m := range build.FindAllStringSubmatch(out, -1) {
			got = append(got, strings.Join(m[1:], "/"))
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s make build on %s: %v, want %s:\n%s", c.variables, c.computer, err, c.want, out)
		}
	}
}

func TestTargetsThatNeedLinux(t *testing.T) {
	for _, goal := range []string{"demo", "try", "test"} {
		if out, err := dryMake(t, "darwin-arm64", "", goal); err == nil || !strings.Contains(out, "make "+goal+" needs Linux") {
			t.Errorf("make %s on a Mac: %v:\n%s", goal, err, out)
		}
	}
}

func TestOnlyBuildReadsGOARCH(t *testing.T) {
	const show = "show: ; +@echo recipes get [$$GOOS$$GOARCH]" // with the plus, make -n runs it
	if out, err := dryMake(t, "linux-amd64", "GOOS=darwin GOARCH=arm64", "--eval", show, "show"); err != nil || !strings.Contains(out, "recipes get []") {
		t.Errorf("tests would be built for another computer: %v:\n%s", err, out)
	}
}

func TestNamedTestRunsWhole(t *testing.T) {
	if out, err := dryMake(t, "linux-amd64", "RUN=TestMoto", "test"); err != nil || strings.Contains(out, "-short") || strings.Contains(out, "-skip") {
		t.Errorf("make test RUN=TestMoto can skip that test: %v:\n%s", err, out)
	}
}
