//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/test/kit/long"
)

// isLeftOut reports whether the short run has left out the test, or a part of it.
func (s skip) isLeftOut() bool { return s.test != "" && strings.Contains(s.output, long.Mark) }

// mayLeaveOut reports whether the run need not complete a test of the short run, because it has only some parts.
func (p plan) mayLeaveOut(s skip) bool { return p.selected != nil && s.isLeftOut() }

// narrow limits a part with restOf to the tests that the earlier parts have left out. If they have left out
// nothing, for example because ONLY omits make test, the part runs all tests of its packages.
func (r *runner) narrow(p part) part {
	if p.restOf == "" {
		return p
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var packages, tests []string
	for _, ended := range r.ended {
		for _, s := range ended.skips {
			if s.isLeftOut() {
				top, _, _ := strings.Cut(s.test, "/")
				packages, tests = append(packages, "./"+strings.TrimPrefix(s.pkg, module)), append(tests, top)
			}
		}
	}
	selection := []string{"PACKAGES=" + p.restOf}
	if len(tests) > 0 {
		selection = []string{
			fmt.Sprintf("PACKAGES=$(filter %s,%s)", joinOnce(packages, " "), p.restOf),
			fmt.Sprintf("RUN=^(%s)$$", joinOnce(tests, "|")),
		}
	}
	p.vars = slices.Concat(p.vars, selection)
	return p
}

// joinOnce joins the different words in alphabetical order.
func joinOnce(words []string, separator string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(words))), separator)
}
