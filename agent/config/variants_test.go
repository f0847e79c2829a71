package config

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"
)

func asUTF16(order binary.AppendByteOrder, mark string) func(string) string {
	return func(s string) string {
		var out []byte
		for _, unit := range utf16.Encode([]rune(mark + strings.ReplaceAll(s, "\n", "\r\n"))) {
			out = order.AppendUint16(out, unit)
		}
		return string(out)
	}
}

func replacing(pairs ...string) func(string) string { return strings.NewReplacer(pairs...).Replace }

func upperCase(pattern string) func(string) string {
	return func(s string) string { return regexp.MustCompile(pattern).ReplaceAllStringFunc(s, strings.ToUpper) }
}

// TestVariants saves three usual files in other ways. Each must give the same configuration, or
// messages that all name the cause.
func TestVariants(t *testing.T) {
	variants := []struct {
		name   string
		change func(string) string
		cause  string
	}{
		{"CRLF", replacing("\n", "\r\n"), ""},
		{"CR", replacing("\n", "\r"), ""},
		{"no last line end", strings.TrimSpace, ""},
		{"byte order mark", func(s string) string { return "\ufeff" + s }, ""},
		{"UTF-16LE", asUTF16(binary.LittleEndian, "\ufeff"), ""},
		{"UTF-16BE", asUTF16(binary.BigEndian, "\ufeff"), ""},
		{"UTF-16 without a mark", asUTF16(binary.LittleEndian, ""), ""},
		{"Latin-1", func(s string) string { return s + "# Z\xfcrich\n" }, "save the file as UTF-8"},
		{"marks of documents", func(s string) string { return "---\n" + s + "---\n" }, ""},
		{"empty lines and spaces at the end", replacing("\n", " \t\n\n"), ""},
		{"wide indentation", replacing("  ", "    ", "- ", "-   "), ""},
		{"spaces around colons", replacing(": ", " :   "), ""},
		{"tabs after colons", replacing(": ", ":\t"), ""},
		{"tabs as indentation", replacing("  ", "\t"), "tab"},
		{"no-break spaces as indentation", replacing("  ", "\u00a0\u00a0"), "no-break space"},
		{"no-break spaces after colons", replacing(": ", ":\u00a0"), "no-break space"},
		{"keys in upper case", upperCase(`\w+:\s`), ""},
		{"words in upper case", upperCase(`\b(true|no|off|ask|warn|lock|worker|sat|sun|mon-fri|\dh|30[ds]|min|\dGiB|Europe/Zurich|s3|http|sentinel|[a-z.]+\.com)\b`), ""},
	}
	for _, name := range []string{"member", "own-tls", "worker"} {
		file, err := os.ReadFile(filepath.Join("testdata", "usual", name+".yaml"))
		if err != nil {
			t.Fatal(err)
		}
		want, _, err := Parse("q.yaml", file, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, v := range variants {
			changed := v.change(string(file))
			if changed == string(file) {
				t.Errorf("%s, %s: the variant changes nothing", name, v.name)
			}
			got, _, err := Parse("q.yaml", []byte(changed), nil)
			if v.cause == "" {
				if d := cmp.Diff(want, got); d != "" || messages(changed) != "" {
					t.Errorf("%s, %s: %s (-want +got):\n%s", name, v.name, messages(changed), d)
				}
				continue
			}
			errs, _ := err.(Errors)
			if len(errs) == 0 {
				t.Errorf("%s, %s: got no error, want one that names the cause", name, v.name)
			}
			for _, e := range errs {
				if !strings.Contains(e.Problem, v.cause) || e.Origin.Line == 0 {
					t.Errorf("%s, %s: got %q, want a line and the cause %q", name, v.name, e, v.cause)
				}
			}
		}
	}
}
