package commands

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model/explain"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
	"github.com/quorumd/quorumd/cmd/quorumd/root"
)

// documentedCommand matches a command line of quorumd in a document, and captures its arguments.
var documentedCommand = regexp.MustCompile("(?m)(?:^ +|`|/)quorumd ([a-z][^`\n]*)")

// afterCommand matches what can follow a command on the same line, such as a comment or a pipe.
var afterCommand = regexp.MustCompile(` #|;| && | \| | >`)

// documents returns the text of all documents, by file. Continued lines are joined.
func documents(t *testing.T) map[string]string {
	t.Helper()
	texts := map[string]string{}
	for _, pattern := range []string{"../../README.md", "../../CONTRIBUTING.md", "../../docs/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil || len(found) == 0 {
			t.Fatalf("pattern %s: found %d files, error %v", pattern, len(found), err)
		}
		for _, file := range found {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			texts[file] = strings.ReplaceAll(string(text), "\\\n", " ")
		}
	}
	return texts
}

// TestCommandsInDocuments checks that every command in the documents exists, with its flags. If the
// command is `quorumd explain`, its reason must also exist.
func TestCommandsInDocuments(t *testing.T) {
	checked := 0
	for file, oneLine := range documents(t) {
		for _, m := range documentedCommand.FindAllStringSubmatch(oneLine, -1) {
			line := afterCommand.Split(m[1], 2)[0]
			if problem := unknownInCommand(strings.Fields(line)); problem != "" {
				t.Errorf("%s: quorumd %s: %s", file, line, problem)
			}
			checked++
		}
	}
	if checked < 100 {
		t.Errorf("found %d commands in the documents, want at least 100", checked)
	}
}

// installedBinary matches a command line that writes the agent's binary to its final path.
var installedBinary = regexp.MustCompile(`(?m)^ +(?:sudo )?(?:install|mv|cp) .*/bin/quorumd$`)

// TestLabelsInDocuments checks that all steps that install the agent's binary also restore its
// SELinux label. A moved file keeps the label of its old directory, and SELinux can then prevent
// systemd from executing it.
func TestLabelsInDocuments(t *testing.T) {
	checked := 0
	for file, text := range documents(t) {
		for block := range strings.SplitSeq(text, "\n\n") {
			if !installedBinary.MatchString(block) {
				continue
			}
			checked++
			if !strings.Contains(block, "restorecon ") {
				t.Errorf("%s: these steps do not run restorecon:\n%s", file, block)
			}
		}
	}
	if checked < 2 {
		t.Errorf("found %d places that install the binary, want at least 2", checked)
	}
}

// TestConfigurationStaysInDocuments checks that no step redirects output to the agent's
// configuration. The shell empties the file even if the command fails, and an empty file turns
// reboots on. The file can also have the settings of an earlier step.
func TestConfigurationStaysInDocuments(t *testing.T) {
	redirect := regexp.MustCompile(`.*> */etc/quorumd/quorumd\.yaml`)
	for file, text := range documents(t) {
		for _, line := range redirect.FindAllString(text, -1) {
			t.Errorf("%s: this step can destroy the configuration: %s", file, strings.TrimSpace(line))
		}
	}
}

// TestStatusFieldsInDocuments checks that `quorumd status --output json` has every field that
// docs/metrics.md lists.
func TestStatusFieldsInDocuments(t *testing.T) {
	_, page, _ := strings.Cut(documents(t)["../../docs/metrics.md"], "\n## The status as JSON\n")
	page, _, _ = strings.Cut(page, "\n## ")
	checked := 0
	for _, cell := range regexp.MustCompile("(?m)^\\| (`[^|]+`) \\|").FindAllStringSubmatch(page, -1) {
		for path := range strings.SplitSeq(strings.ReplaceAll(cell[1], "`", ""), ", ") {
			checked++
			if !hasJSONField(reflect.TypeFor[look.Report](), path) {
				t.Errorf("docs/metrics.md lists the field %s, which does not exist", path)
			}
		}
	}
	if checked < 50 {
		t.Errorf("found %d fields in docs/metrics.md, want at least 50", checked)
	}
}

// hasJSONField reports whether the JSON of a type has a field such as group.instances[].id.
func hasJSONField(typ reflect.Type, path string) bool {
	if typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	if path == "" || typ.Kind() != reflect.Struct {
		return path == ""
	}
	first, rest, _ := strings.Cut(path, ".")
	first, isList := strings.CutSuffix(first, "[]")
	for _, f := range reflect.VisibleFields(typ) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != first {
			continue
		}
		if isList {
			return f.Type.Kind() == reflect.Slice && hasJSONField(f.Type.Elem(), rest)
		}
		return hasJSONField(f.Type, rest)
	}
	return false
}

// unknownInCommand names the first command, flag or reason that does not exist. It returns "" if
// all exist.
func unknownInCommand(args []string) string {
	cmd, rest, err := root.Command(&cli.App{UI: &cli.UI{}}).Find(args)
	if err != nil {
		return err.Error()
	}
	if cmd.DisableFlagParsing { // the arguments are those of another program
		return ""
	}
	for i, arg := range rest {
		name, isFlag := strings.CutPrefix(arg, "--")
		name, _, _ = strings.Cut(name, "=")
		switch {
		case isFlag && cmd.Flag(name) == nil && name != "help":
			return "no flag --" + name
		case i == 0 && !isFlag && cmd.HasSubCommands():
			return "no command " + arg
		case !isFlag && cmd.Name() == "explain":
			if _, ok := explain.Find(arg); !ok {
				return "no reason " + arg
			}
		}
	}
	return ""
}
