package config

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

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
