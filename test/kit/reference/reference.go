// Package reference keeps the generated parts of the manual equal to the code. A test builds the
// text of such a part, and calls [Check]. `make docs` runs the tests whose names begin with
// TestReference, and lets them write the pages.
package reference

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update-docs", false, "write the generated parts of the pages in docs")

// These lines enclose the generated part of a page.
const (
	begin = "<!-- generated from the code: make docs -->\n"
	end   = "<!-- end of the generated part -->\n"
)

// Check fails the test if the generated part of the page at path differs from want. With
// -update-docs, it writes want to the page instead.
func Check(t *testing.T, path, want string) {
	t.Helper()
	if err := compare(path, want, *update); err != nil {
		t.Error(err)
	}
}

// CheckFile is like [Check], for a file that is generated as a whole.
func CheckFile(t *testing.T, path, want string) {
	t.Helper()
	if err := compareFile(path, want, *update); err != nil {
		t.Error(err)
	}
}

func compareFile(path, want string, write bool) error {
	if write {
		return os.WriteFile(path, []byte(want), 0o644)
	}
	have, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return differs(path, string(have), want)
}

func compare(path, want string, write bool) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	head, rest, _ := strings.Cut(string(page), begin)
	have, tail, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("%s lacks the lines %q and %q", path, begin, end)
	}
	want = "\n" + strings.Trim(want, "\n") + "\n\n"
	if write {
		return os.WriteFile(path, []byte(head+begin+want+end+tail), 0o644)
	}
	return differs(path, have, want)
}

func differs(path, have, want string) error {
	if diff := cmp.Diff(have, want); diff != "" {
		return fmt.Errorf("%s (-) differs from the code (+): run make docs\n%s", path, diff)
	}
	return nil
}

// Header returns the first two lines of a Markdown table.
func Header(titles ...string) string {
	return Row(titles...) + strings.Repeat("|---", len(titles)) + "|\n"
}

// Row returns one row of a Markdown table. It escapes vertical bars, because they end a cell even
// inside of code.
func Row(cells ...string) string {
	var b strings.Builder
	for _, c := range cells {
		b.WriteString("| " + strings.ReplaceAll(c, "|", `\|`) + " ")
	}
	return b.String() + "|\n"
}
