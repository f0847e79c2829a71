//go:build linux

package releases

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Some metrics and JSON fields appear only in rare states, such as a forced election. So these
// patterns find their names in the source code.
var (
	metricName = regexp.MustCompile(`"quorumd_(\w+)"|\b(?:gauges?|counters?|lock|newVitalGauge)\("(\w+)",`)
	jsonTag    = regexp.MustCompile("[` ]json:\"(\\w+)")
	routePath  = regexp.MustCompile(`"(GET |POST )?(/v1/[a-z-]+)"`)
)

// jsonPackages are the packages whose JSON other programs read.
var jsonPackages = []string{"agent/backup", "agent/control", "agent/doctor", "agent/explain", "agent/fleetlock", "agent/peer", "cmd/quorumd"}

// printedPackages are further packages whose types the commands write.
var printedPackages = []string{"agent/assemble", "agent/internal/mistakes", "agent/internal/replay"}

// eachSource calls f with the package and the text of each Go file of the agent, except tests.
func (b build) eachSource(t *testing.T, f func(pkg, text string)) {
	t.Helper()
	tree := os.DirFS(b.source)
	for _, pattern := range []string{"agent/*.go", "agent/*/*.go", "agent/internal/*/*.go", "cmd/quorumd/*.go", "cmd/quorumd/internal/*/*.go", "internal/*/*.go"} {
		for _, file := range must(fs.Glob(tree, pattern))(t) {
			if !strings.HasSuffix(file, "_test.go") {
				f(path.Dir(file), string(must(fs.ReadFile(tree, file))(t)))
			}
		}
	}
}

// addSource adds the metrics, routes and JSON fields that the code declares, and the units.
func (b build) addSource(t *testing.T, o offers) {
	t.Helper()
	b.eachSource(t, func(pkg, text string) {
		if strings.Contains(text, "client_golang/prometheus") {
			for _, m := range metricName.FindAllStringSubmatch(text, -1) {
				o.add("declared metric", "quorumd_"+m[1]+m[2])
			}
		}
		for _, m := range routePath.FindAllStringSubmatch(text, -1) {
			if m[1] != "" {
				o.add("declared route", pkg, m[1]+m[2])
			}
		}
		if slices.Contains(printedPackages, pkg) || strings.HasPrefix(pkg, "cmd/quorumd/") {
			pkg = "cmd/quorumd"
		}
		if slices.Contains(jsonPackages, pkg) {
			for _, m := range jsonTag.FindAllStringSubmatch(text, -1) {
				o.add("declared field", pkg, m[1])
			}
		}
	})
	for _, pattern := range []string{"units/*.service", "units/*.conf"} {
		for _, file := range must(fs.Glob(os.DirFS(b.source), pattern))(t) {
			o.add("unit", path.Base(file))
		}
	}
}

// paths returns the paths that the agent possibly serves.
func (b build) paths(t *testing.T) []string {
	t.Helper()
	paths := []string{"/", "/healthz", "/metrics"}
	b.eachSource(t, func(_, text string) {
		for _, m := range routePath.FindAllStringSubmatch(text, -1) {
			paths = append(paths, m[2])
		}
	})
	slices.Sort(paths)
	return slices.Compact(paths)
}
