package checkout

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
)

var comments = regexp.MustCompile(`(?m)^#.*`)

// GoEnv returns the environment of this process, with the settings that the Makefile gives to Go.
func GoEnv() ([]string, error) {
	root, err := Root()
	if err != nil {
		return nil, err
	}
	flags, err := os.ReadFile(filepath.Join(root, "cmd/goflags"))
	if err != nil {
		return nil, err
	}
	return append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" "+comments.ReplaceAllString(string(flags), "")), nil
}

// GoBuild runs go build in a directory. The program is static and stripped, like a release.
func GoBuild(ctx context.Context, dir string, args ...string) (err error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"build", "-C", dir, "-ldflags=-s -w"}, args...)...)
	if cmd.Env, err = GoEnv(); err != nil {
		return err
	}
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, text)
	}
	return nil
}

// Build builds a program of the checkout, for example "./cmd/quorumd", and returns the path of the
// binary. The program can also be in another module of the checkout, such as "./test/world/s3server".
// Each set of build tags has its own binary. It is linked again only if its code has changed.
func Build(ctx context.Context, pkg string, progress io.Writer, tags ...string) (path string, err error) {
	root, err := Root()
	if err != nil {
		return "", err
	}
	path = filepath.Join(root, ".cache/bin", strings.Join(tags, "-"), filepath.Base(pkg))
	return once(path, func() (string, error) { return path, update(ctx, path, filepath.Join(root, pkg), progress, tags) })
}

// update replaces the program at path, unless it was built from today's code in source.
func update(ctx context.Context, path, source string, progress io.Writer, tags []string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(path + ".lock")
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil { // waits while another process builds it
		return err
	}
	// Build in a new directory, because another process may be running the program.
	dir, err := os.MkdirTemp(filepath.Dir(path), "new")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	// Go keeps an output that is up to date. It deletes any other before it writes, so path stays whole.
	built := filepath.Join(dir, "program")
	if err := os.Link(path, built); err != nil {
		fmt.Fprintf(progress, "%s: building, which takes minutes the first time\n", filepath.Base(path))
	}
	if err := GoBuild(ctx, source, "-tags="+strings.Join(append([]string{"grpcnotrace"}, tags...), ","), "-o", built); err != nil {
		return err
	}
	return os.Rename(built, path)
}

// product is the result of a build that this process has begun.
type product struct {
	sync.Mutex
	path string // empty until the build has succeeded
}

var (
	productsMu sync.Mutex
	products   = map[string]*product{}
)

// once returns the path that the first successful build with this name has returned. It forgets a failure,
// because the cause may be the context of a single test.
func once(name string, build func() (string, error)) (string, error) {
	productsMu.Lock()
	p := cmp.Or(products[name], &product{})
	products[name] = p
	productsMu.Unlock()
	p.Lock()
	defer p.Unlock()
	if p.path == "" {
		path, err := build()
		if err != nil {
			return "", err
		}
		p.path = path
	}
	return p.path, nil
}
