// Package manual finds the pages and sections of the manual that messages and links name, and prepares
// them for a terminal.
//
// It gets the pages as an argument, so that an edit of a page does not compile this package again.
package manual

import (
	"cmp"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model/nearest"
)

// Manual is a list of pages, in the order of their names.
type Manual []Page

// Read returns the Markdown files in a directory.
func Read(dir fs.FS) (Manual, error) {
	files, err := fs.Glob(dir, "*.md")
	if err != nil {
		return nil, fmt.Errorf("list the pages of the manual: %w", err)
	}
	var m Manual
	for _, file := range files {
		text, err := fs.ReadFile(dir, file)
		if err != nil {
			return nil, fmt.Errorf("read the manual: %w", err)
		}
		m = append(m, Parse(strings.TrimSuffix(file, ".md"), string(text)))
	}
	return m, nil
}

// Find returns the page or the section that a reference names. It accepts each form in which messages
// and pages name one, also with the punctuation of the sentence around it:
//
//	runbook
//	runbook no-leader
//	docs/runbook.md#no-leader
//	(docs/runbook.md, No leader)
//	https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#no-leader
//	#no-leader, if only one page has this section
func (m Manual) Find(reference string) (Section, error) {
	file, heading := splitReference(reference)
	if file == "" && heading != "" {
		return m.onlySection(Anchor(heading))
	}
	name, inDocs := pageName(file)
	if !inDocs {
		return Section{}, fmt.Errorf("%s is not included in this program, which has only the directory docs of quorumd's source code; %s", file, listHint)
	}
	if s, found := m.successor(name, Anchor(heading)); found {
		return s, nil
	}
	p, found := m.page(name)
	if !found {
		return Section{}, m.unknownPage(cmp.Or(name, reference), Anchor(strings.TrimSpace(name+" "+heading)))
	}
	if heading == "" {
		return p.Section, nil
	}
	if s, found := p.Find(Anchor(heading)); found {
		return s, nil
	}
	return Section{}, m.unknownSection(p, heading)
}

// mention matches the name of a page in a message. It captures the name, and an anchor or a comma
// that follows it.
var mention = regexp.MustCompile(`\bdocs/([\w-]+)\.md\b(#[\w-]+|, )?`)

// Mentioned returns the pages and sections that a message names, each of them once. If a page lacks
// the named section, it returns the page, because the message can be from an agent of another release.
func (m Manual) Mentioned(message string) []Section {
	var all []Section
	for _, at := range mention.FindAllStringSubmatchIndex(message, -1) {
		name := message[at[2]:at[3]]
		s, found := m.successor(name, "")
		if !found {
			s, found = m.at(name)
		}
		if !found {
			continue
		}
		p, _ := m.page(s.Page)
		switch suffix := message[at[3]+len(".md") : at[1]]; {
		case suffix == ", ":
			if named := p.titleAtStart(message[at[1]:]); named.Anchor != "" {
				s = named
			}
		case suffix != "":
			if named, found := p.Find(suffix[1:]); found {
				s = named
			}
		}
		if !slices.Contains(all, s) {
			all = append(all, s)
		}
	}
	return all
}

// titleAtStart returns the section with the longest title at the start of a text, or else the whole page.
func (p Page) titleAtStart(text string) Section {
	if end := strings.IndexAny(text, ")\n"); end >= 0 {
		text = text[:end]
	}
	best, words := p.Section, Anchor(text)+"-"
	for _, s := range p.Sections {
		if len(s.Anchor) > len(best.Anchor) && strings.HasPrefix(words, s.Anchor+"-") {
			best = s
		}
	}
	return best
}

func (m Manual) page(name string) (Page, bool) {
	i := slices.IndexFunc(m, func(p Page) bool { return strings.EqualFold(p.Page, name) })
	if i < 0 {
		return Page{}, false
	}
	return m[i], true
}

// sections returns the sections with this anchor on all pages.
func (m Manual) sections(anchor string) []Section {
	var all []Section
	for _, p := range m {
		if s, found := p.Find(anchor); found {
			all = append(all, s)
		}
	}
	return all
}

// onlySection returns the target of a link that names no page.
func (m Manual) onlySection(anchor string) (Section, error) {
	all := m.sections(anchor)
	switch len(all) {
	case 1:
		return all[0], nil
	case 0:
		var anchors []string
		for _, p := range m {
			anchors = append(anchors, p.anchors()...)
		}
		if near := m.sections(nearest.Word(anchor, anchors)); len(near) > 0 {
			return Section{}, fmt.Errorf("no page has a section %q; the nearest is:%s", anchor, commands(near))
		}
		return Section{}, fmt.Errorf("no page has a section %q; %s", anchor, listHint)
	}
	return Section{}, fmt.Errorf("%d pages have a section %q; choose one:%s", len(all), anchor, commands(all))
}

const listHint = "'quorumd docs' lists the pages"

// unknownPage returns the error for a name that no page has. The operator may have meant the section
// with this anchor instead.
func (m Manual) unknownPage(name, anchor string) error {
	if all := m.sections(anchor); len(all) > 0 {
		return fmt.Errorf("the manual has no page %q, but it has such a section:%s", name, commands(all))
	}
	var names []string
	for _, p := range m {
		names = append(names, p.Page)
	}
	return fmt.Errorf("the manual has no page %q%s", name, cmp.Or(nearest.Hint(name, names), "; "+listHint))
}

func (m Manual) unknownSection(p Page, heading string) error {
	problem := fmt.Sprintf("the page %s has no section %q%s", p.Page, heading, nearest.Hint(Anchor(heading), p.anchors()))
	if elsewhere := m.sections(Anchor(heading)); len(elsewhere) > 0 {
		return fmt.Errorf("%s\nAnother page has it:%s", problem, commands(elsewhere))
	}
	return fmt.Errorf("%s\nIts sections are: %s", problem, strings.Join(p.anchors(), ", "))
}

// commands returns an indented line for each section, with the command that prints it.
func commands(sections []Section) string {
	var b strings.Builder
	for _, s := range sections {
		b.WriteString("\n  " + s.Command())
	}
	return b.String()
}
