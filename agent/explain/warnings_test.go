package explain

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// TestWarningNames checks that an operator can accept each warning that package model declares.
func TestWarningNames(t *testing.T) {
	files, err := filepath.Glob("../model/*.go")
	if err != nil {
		t.Fatal(err)
	}
	constant, checked := regexp.MustCompile(`\bWarn\w+ += "(\w+)"`), 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range constant.FindAllStringSubmatch(string(text), -1) {
			if checked++; !slices.Contains(WarningNames(), m[1]) {
				t.Errorf("WarningNames lacks %s: give its entry the topic Warnings, or add it to alsoWarnings", m[1])
			}
		}
	}
	if checked < 40 {
		t.Errorf("found %d warnings in package model, want at least 40", checked)
	}
	for _, name := range alsoWarnings {
		if _, ok := Find(name); !ok {
			t.Errorf("alsoWarnings has the unknown name %s", name)
		}
	}
}
