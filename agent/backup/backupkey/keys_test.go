package backupkey

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/quorumd/quorumd/agent/config"
)

func TestFilesOfKeys(t *testing.T) {
	a, publicA, _ := Prepend("")
	b, publicB, _ := Prepend("")
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	others, joined := hybrid.String()+"\nAGE-PLUGIN-EXAMPLE-1QQQQ\n", strings.ReplaceAll(a, "\n", " ")
	named := "the file has the intact key " + publicA
	for name, c := range map[string]struct {
		text  string
		keys  []string
		fault string
	}{
		"other kinds first":    {text: others + a + b, keys: []string{publicA, publicB}},
		"other kinds last":     {text: a + others, keys: []string{publicA}},
		"only other kinds":     {text: others, fault: "post-quantum"},
		"from Windows":         {text: strings.ReplaceAll(a, "\n", "\r\n"), keys: []string{publicA}},
		"one line":             {text: joined, fault: "line 1 of " + named},
		"one line, and others": {text: joined + "\n" + others, fault: "line 1 of " + named},
		"only CR":              {text: strings.ReplaceAll(a, "\n", "\r"), fault: "line 1 of " + named},
		"no last line break":   {text: strings.TrimSpace(a) + b, fault: "line 2 of " + named},
		"a comment after it":   {text: strings.TrimSpace(a) + " # old", fault: "line 2 of " + named},
		"one of two is joined": {text: joined + "\n" + b, keys: []string{publicB}},
	} {
		k, err := Parse(c.text, "the file")
		if said := fmt.Sprint(err); !slices.Equal(k.Public(), c.keys) || !strings.Contains(said, c.fault) || config.HasPrivateKey(said) {
			t.Errorf("%s: got the keys %v and the error %v, want %v and %q", name, k, err, c.keys, c.fault)
		}
	}
	given, _ := Parse(joined+"\n"+b, "the file")
	if _, err := (&Ring{Given: given}).For(t.Context(), []string{publicA}); !strings.Contains(fmt.Sprint(err), "line 1 of "+named) {
		t.Errorf("a backup needs the key in the comment: got the error %v", err)
	}
}
