package config

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestLocksmithTable checks that every row of the table about locksmith is a valid configuration.
func TestLocksmithTable(t *testing.T) {
	readme, err := os.ReadFile("../../docs/take-over.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(readme), "\n## Move from locksmith\n")
	section, _, _ = strings.Cut(section, "\n## ")
	if !found {
		t.Fatal("docs/take-over.md has no section about locksmith")
	}
	row := regexp.MustCompile("(?m)^ *\\|[^|]+\\| `([^|]+)` \\|[^|]*\\|$")
	checked := 0
	for _, m := range row.FindAllStringSubmatch(section, -1) {
		if m[1] == "quorumd.yaml" { // table header
			continue
		}
		checked++
		c, from, err := Parse("quorumd.yaml", []byte(m[1]+"\n"), nil)
		if err != nil {
			t.Errorf("the table about locksmith has the invalid configuration %s: %v", m[1], err)
		}
		if strings.Contains(m[0], "REBOOT_STRATEGY=off") && (c.Reboot.Strategy != "off" || from["reboot.strategy"].Line != 1) {
			t.Errorf("the table's configuration %s has the strategy %q, want off", m[1], c.Reboot.Strategy)
		}
	}
	if checked != 5 {
		t.Errorf("the table about locksmith has %d rows with a configuration, want 5", checked)
	}
}

// TestExamples checks the configurations in the documents.
func TestExamples(t *testing.T) {
	example := regexp.MustCompile(`(?m)^(?:    cluster: .*\n)?    (?:role: worker|(?:platform|etcd|reboot|force_election|recover|backup|image|certificates|endpoint|defrag|verify|lifecycle|listen):)\n(?:    .*\n)*`)
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, name := range append(pages, "../../README.md") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		inSteps := bytes.ReplaceAll(text, []byte("\n   "), []byte("\n")) // a numbered step indents its example further
		for _, e := range append(example.FindAll(text, -1), example.FindAll(inSteps, -1)...) {
			checked++
			if _, _, err := Parse(name, e, nil); err != nil {
				t.Errorf("invalid example in %s: %v\n%s", name, err, e)
			}
		}
	}
	if checked < 11 {
		t.Errorf("found %d examples of quorumd.yaml in the documents, want at least 11", checked)
	}
}
