package commands

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/manual"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
	"github.com/quorumd/quorumd/cmd/quorumd/look"
	"github.com/quorumd/quorumd/docs"
)

// runDocs runs quorumd docs with the words of a reference, as a shell would pass them.
func runDocs(t *testing.T, reference string) (out, errs string, code int) {
	var stdout, stderr strings.Builder
	code = run(t.Context(), append([]string{"docs", "--"}, strings.Fields(reference)...), nil, cli.NewUI(strings.NewReader(""), &stdout, &stderr, nil))
	return stdout.String(), stderr.String(), code
}

// wantPrinted checks that quorumd docs prints a page, or the section with this anchor. It returns the output.
func wantPrinted(t *testing.T, where, reference, page, anchor string) string {
	t.Helper()
	out, errs, code := runDocs(t, reference)
	if code != cli.ExitOK {
		t.Errorf("%s names %q, but quorumd docs exits with %d: %s", where, reference, code, errs)
		return ""
	}
	source, err := os.ReadFile("../../docs/" + page + ".md")
	if err != nil {
		t.Fatal(err)
	}
	p := manual.Parse(page, string(source))
	want := p.Section
	if anchor != "" {
		want, _ = p.Find(anchor)
	}
	if out != want.Text {
		t.Errorf("%s names %q, but quorumd docs prints another text: %.80q", where, reference, out)
	}
	return out
}

// advisedDocs returns the commands for the manual that follow an error with this text.
func advisedDocs(message string) (commands []string) {
	var out strings.Builder
	look.SayError(&cli.UI{Err: &out}, errors.New(message))
	for line := range strings.SplitSeq(out.String(), "\n") {
		if command, ok := strings.CutPrefix(line, "To read the manual, run: "); ok {
			commands = append(commands, command)
		}
	}
	return commands
}

// namedPage matches a page in a message. It captures the page, and its anchor or the title of its
// section. A title ends at a closing bracket, or begins with a capital letter and ends with its sentence.
var namedPage = regexp.MustCompile(`(?:https://\S+/)?\bdocs/([\w-]+)\.md(?:#([\w-]+)|, ([^()\n]+)\)|, ([A-Z][^.()\n]*))?`)

// namedCommand matches a command that prints the manual. It captures the page and the section.
var namedCommand = regexp.MustCompile(`quorumd docs ([a-z][\w-]*)(?: ([\w-]+))?(?:[^\w/-]|$)`)

// onlyLinks matches a section of one short line with a link. Such a section keeps an old anchor working.
var onlyLinks = regexp.MustCompile(`\A#+ .*\n\n[^[\n]{0,80}\[.*\]\(.*\).{0,40}\s*\z`)

// TestDocsPrintsWhatTheProductNames gives the command each reference in the product's strings, units,
// alerts and templates. An error with such a reference must also lead to the same text.
func TestDocsPrintsWhatTheProductNames(t *testing.T) {
	found := map[string]int{}
	for file, texts := range productTexts(t) {
		for _, text := range texts {
			for _, m := range namedCommand.FindAllStringSubmatch(text, -1) {
				wantPrinted(t, file, m[1]+" "+m[2], m[1], m[2])
			}
			for _, m := range namedPage.FindAllStringSubmatch(text, -1) {
				found[path.Ext(file)]++
				page, anchor := m[1], manual.Anchor(m[2]+m[3]+m[4])
				if out := wantPrinted(t, file, m[0], page, anchor); onlyLinks.MatchString(out) {
					t.Errorf("%s names %q, which only links to another section: name that one", file, m[0])
				}
				want := manual.Section{Page: page, Anchor: anchor}.Command()
				if got := advisedDocs(m[0]); len(got) != 1 || got[0] != want {
					t.Errorf("%s: the commands for %q are %q, want %q", file, m[0], got, want)
				}
			}
		}
	}
	for ext, least := range map[string]int{".go": 50, ".yaml": 4, ".tmpl": 2} {
		if found[ext] < least {
			t.Errorf("found %d references in files *%s, want at least %d", found[ext], ext, least)
		}
	}
}

// productTexts returns the strings of each Go file of the product, and the content of its other files.
func productTexts(t *testing.T) map[string][]string {
	t.Helper()
	repo, texts := os.DirFS("../.."), map[string][]string{}
	visit := func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.Name() == "testdata":
			return fs.SkipDir
		case d.IsDir() || strings.Contains(d.Name(), "_test."):
			return nil
		}
		data, err := fs.ReadFile(repo, name)
		if err != nil || path.Ext(name) != ".go" {
			texts[name] = []string{string(data)}
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, data, parser.SkipObjectResolution)
		if err == nil {
			texts[name] = stringsIn(f)
		}
		return err
	}
	for _, dir := range []string{"agent", "cloud-config", "cmd", "lifecycle", "units"} {
		if err := fs.WalkDir(repo, dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	return texts
}

// stringsIn returns the strings of a file. It joins the strings of a sum, because a reference can
// continue in the next line.
func stringsIn(f *ast.File) []string {
	var all []string
	continued := map[token.Pos]bool{} // the positions that follow a string and a plus
	endsWithString := map[token.Pos]bool{}
	for n := range ast.Preorder(f) {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			endsWithString[lit.End()] = true
		}
	}
	for n := range ast.Preorder(f) {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			continued[n.Y.Pos()] = n.Op == token.ADD && endsWithString[n.X.End()]
		case *ast.BasicLit:
			if n.Kind != token.STRING {
				continue
			}
			text, _ := strconv.Unquote(n.Value) // a parsed file has valid strings
			if continued[n.Pos()] {
				all[len(all)-1] += text
			} else {
				all = append(all, text)
			}
		}
	}
	return all
}

// printedLink captures the target of a link. It also matches code, in which brackets are no link.
var printedLink = regexp.MustCompile("(?s)```.*?```|`[^`\n]*`|\\]\\(([^()\\s]+)\\)")

// TestDocsFollowsEachLink prints each page, and pastes each of its links into the command.
func TestDocsFollowsEachLink(t *testing.T) {
	files, err := fs.Glob(os.DirFS("../../docs"), "*.md")
	if err != nil {
		t.Fatal(err)
	}
	list, _, _ := runDocs(t, "")
	followed := map[string]bool{}
	for _, file := range files {
		name := strings.TrimSuffix(file, ".md")
		text := wantPrinted(t, "the directory docs", file, name, "")
		title, _, _ := strings.Cut(strings.TrimPrefix(text, "# "), "\n")
		if !regexp.MustCompile(`(?m)^` + name + ` +` + regexp.QuoteMeta(title) + `$`).MatchString(list) {
			t.Errorf("the list of pages lacks %s with the title %q", name, title)
		}
		if strings.Contains(text, "<!--") {
			t.Errorf("%s is printed with a comment", file)
		}
		for _, m := range printedLink.FindAllStringSubmatch(text, -1) {
			link := m[1]
			if link == "" || followed[link] {
				continue
			}
			followed[link] = true
			if target, anchor, _ := strings.Cut(link, "#"); !strings.Contains(target, "/") {
				wantPrinted(t, file, link, strings.TrimSuffix(target, ".md"), anchor)
			} else if _, errs, code := runDocs(t, link); code != cli.ExitUsage || !strings.Contains(errs, " is not included ") {
				t.Errorf("%s links to %s: got the exit code %d and the error %q, want to read that it is not included", file, link, code, errs)
			}
		}
	}
	if len(followed) < 100 {
		t.Errorf("found %d different links, want at least 100", len(followed))
	}
}

// TestDocsPrintsEachSectionOfTheRunbook uses the address that quorumd status builds for a situation.
func TestDocsPrintsEachSectionOfTheRunbook(t *testing.T) {
	m, err := manual.Read(docs.Pages)
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, p := range m {
		if p.Page != "runbook" {
			continue
		}
		for _, s := range p.Sections {
			checked++
			link := model.RunbookURL + "#" + s.Anchor
			wantPrinted(t, "quorumd status", link, p.Page, s.Anchor)
			if got := advisedDocs(link); len(got) != 1 || got[0] != s.Command() {
				t.Errorf("the commands for %s are %q, want %q", link, got, s.Command())
			}
		}
	}
	if checked < 20 {
		t.Errorf("found %d sections in the runbook, want at least 20", checked)
	}
}

// TestDocsKnowsTheFormerPages has each page of 2a3e840c that is gone, and sections that its messages name.
func TestDocsKnowsTheFormerPages(t *testing.T) {
	for _, name := range strings.Fields("behaviour certificates continuous-backups data encryption events git own-files reasons recovery releasing static status-json store terraform top turn-on-tls") {
		if out, errs, code := runDocs(t, name); code != cli.ExitOK || !strings.HasPrefix(out, "#") {
			t.Errorf("quorumd docs %s exits with %d: %s", name, code, errs)
		}
	}
	for reference, now := range map[string]string{
		"own-files":                                 "install#add-your-own-files",
		"install new-group":                         "install#templates-of-cloud-config",
		"encryption keep-a-key-offline":             "backups#keep-a-key-offline",
		"docs/encryption.md, Turn it on":            "backups#encrypt-the-backups",
		"docs/static.md, Backups":                   "backups#another-s3-server",
		"docs/static.md, Give a node a new address": "nodes#give-a-node-a-new-address",
	} {
		page, anchor, _ := strings.Cut(now, "#")
		wantPrinted(t, "an earlier release", reference, page, anchor)
	}
	if got := advisedDocs("failed (docs/data.md, No majority)"); len(got) != 1 || got[0] != "quorumd docs restore no-majority" {
		t.Errorf("the commands for the message of an earlier agent are %q, want that for the section of today", got)
	}
}
