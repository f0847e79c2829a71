// Package checkout finds the checkout that a test or tool runs in, and builds programs from it. All
// builds use the flags of the Makefile, so Go reuses the packages that make has compiled.
package checkout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Root returns the top directory of the checkout that contains the working directory.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && bytes.HasPrefix(text, []byte("module github.com/quorumd/quorumd\n")) {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("the working directory is not in a checkout of github.com/quorumd/quorumd")
		}
		dir = filepath.Dir(dir)
	}
}

// Etcd returns the directory with etcd, etcdctl and etcdutl of a minor version ("3.6"). If a
// program is missing, Etcd first builds all three, which takes minutes. It writes the build's
// output to progress.
func Etcd(ctx context.Context, version string, progress io.Writer) (dir string, err error) {
	return runBuild(ctx, progress, "test/etcd/build.sh", version)
}

// Ignition is like [Etcd], and returns the path of Ignition in the version of Flatcar Container Linux.
func Ignition(ctx context.Context, progress io.Writer) (path string, err error) {
	return runBuild(ctx, progress, "test/ignition/build.sh")
}

// runBuild runs a script of the checkout, and returns the path that it prints.
func runBuild(ctx context.Context, progress io.Writer, name string, args ...string) (string, error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	script := exec.CommandContext(ctx, filepath.Join(root, name), args...)
	script.Stderr = progress
	out, err := script.Output()
	if err != nil {
		return "", fmt.Errorf("%s %v: %w", name, args, err)
	}
	return string(bytes.TrimSpace(out)), nil
}

// Build builds a program of the checkout, for example "./cmd/quorumd", and returns the path of the
// binary. The binary is static and stripped, like a release. The program can also be in another
// module of the checkout, such as "./test/world/s3server". Each set of build tags has its own binary.
func Build(ctx context.Context, pkg string, progress io.Writer, tags ...string) (path string, err error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	path = filepath.Join(root, ".cache/bin", strings.Join(tags, "-"), filepath.Base(pkg))
	if _, err := os.Stat(path); err != nil {
		fmt.Fprintf(progress, "%s: building, which takes minutes the first time\n", filepath.Base(pkg))
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return "", err
	}
	// Build in a new directory, because another process may be running or building the program.
	dir, err := os.MkdirTemp(filepath.Dir(path), "new")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	built := filepath.Join(dir, "program")
	tags = append([]string{"grpcnotrace"}, tags...)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags="+strings.Join(tags, ","), "-ldflags=-s -w", "-o", built, ".")
	cmd.Dir = filepath.Join(root, pkg)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if text, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build %s: %w\n%s", pkg, err, text)
	}
	return path, os.Rename(built, path)
}
