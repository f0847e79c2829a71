package checkout

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Commit builds quorumd at a commit or a tag, and keeps the result in .cache/releases. It returns the
// binary, and the directory of its source code.
func Commit(ctx context.Context, name string) (binary, source string, err error) {
	root, err := Root()
	if err != nil {
		return "", "", err
	}
	commit, err := exec.CommandContext(ctx, "git", "-C", root, "rev-parse", "--verify", name+"^{commit}").Output()
	if err != nil {
		return "", "", fmt.Errorf("the repository lacks %s; run git fetch --tags, and in a shallow clone git fetch --unshallow: %w", name, err)
	}
	source = filepath.Join(root, ".cache/releases", strings.TrimSpace(string(commit)))
	binary = filepath.Join(source, "bin/quorumd")
	if _, err := os.Stat(binary); err == nil {
		return binary, source, nil
	}
	const script = `mkdir -p "$2"; git archive "$1" | tar -xC "$2"
go -C "$2" build -buildvcs=false -ldflags="-s -w -X main.version=$1" -o bin/quorumd ./cmd/quorumd`
	cmd := exec.CommandContext(ctx, "sh", "-ec", script, "sh", name, source)
	cmd.Dir = root
	if cmd.Env, err = GoEnv(); err != nil {
		return "", "", err
	}
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("build %s: %w\n%s", name, err, text)
	}
	return binary, source, nil
}
