package manual

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/quorumd/quorumd/agent/model/shell"
)

// Section is a heading with its text and its subsections, or a whole page.
type Section struct {
	// Page is the name of the page's file, without ".md".
	Page string
	// Anchor is empty for a whole page.
	Anchor string
	Title  string
	// Text is the Markdown for a terminal, see [Parse].
	Text string
}

// Command returns the command that prints the section.
func (s Section) Command() string {
	switch {
	case s.Anchor == "", s.Anchor == s.Page: // that is the page's own title
		return shell.Command("quorumd docs", s.Page)
	case strings.HasPrefix(s.Anchor, "-"): // as a word of its own, it would be a flag
		return shell.Command("quorumd docs", s.Page+"#"+s.Anchor)
	}
	return shell.Command("quorumd docs", s.Page, s.Anchor)
}

// Page is a file of the manual. Its title is that of its first heading.
type Page struct {
	Section
	Sections []Section
}

// Find returns the section with this anchor.
func (p Page) Find(anchor string) (Section, bool) {
	i := slices.IndexFunc(p.Sections, func(s Section) bool { return s.Anchor == anchor })
	if i < 0 {
		return Section{}, false
	}
	return p.Sections[i], true
}

func (p Page) anchors() []string {
	var all []string
	for _, s := range p.Sections {
		all = append(all, s.Anchor)
	}
	return all
}

// Anchor returns the anchor that GitHub gives to the first heading with this title.
func Anchor(title string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case staysInAnchor(r):
			return unicode.ToLower(r)
		}
		return -1
	}, title)
}

func staysInAnchor(r rune) bool {
	return r == '-' || r == '_' || unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark)
}

// freeAnchor returns the anchor for the page's next heading. Like GitHub, it numbers repeated titles.
func (p Page) freeAnchor(title string) string {
	anchor, taken := Anchor(title), p.anchors()
	for n := 1; slices.Contains(taken, anchor); n++ {
		anchor = Anchor(title) + "-" + strconv.Itoa(n)
	}
	return anchor
}

var (
	// atxHeading captures the marks and the title of a heading.
	atxHeading = regexp.MustCompile(`^ {0,3}(#{1,6}) +(.*?)(?: +#+)? *$`)
	// inlineLink captures the text of a link.
	inlineLink = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
	// codeOrOwnLink matches inline code, or the start of the target of a link within the page.
	codeOrOwnLink = regexp.MustCompile("`[^`]*`|\\]\\(#")
)

// Parse finds the sections of a page. Their text stays Markdown, with these changes for a terminal:
//
//   - Code begins at the left margin, between two fences. With the page's indentation, a pasted
//     here-document would never end, and pasted YAML would belong to the key above it.
//   - Tables show "|" for "\|", because that escape would break a pasted pipe.
//   - Links within the page get the page's name, because a shell reads "#anchor" as a comment.
//   - Lines with only a comment, such as the markers of generated parts, are left out.
func Parse(name, markdown string) Page {
	p := Page{Section: Section{Page: name}}
	type heading struct{ level, offset int }
	var headings []heading
	var text strings.Builder
	for _, b := range splitBlocks(markdown) {
		if b.fence != "" {
			text.WriteString(strings.Join(slices.Concat([]string{b.fence}, b.lines, []string{b.fence}), "\n") + "\n")
			continue
		}
		line := b.lines[0]
		if isComment(line) || line == "" && strings.HasSuffix(text.String(), "\n\n") {
			continue
		}
		if m := atxHeading.FindStringSubmatch(line); m != nil {
			title := inlineLink.ReplaceAllString(m[2], "$1")
			p.Sections = append(p.Sections, Section{Page: name, Anchor: p.freeAnchor(title), Title: title})
			headings = append(headings, heading{len(m[1]), text.Len()})
		}
		text.WriteString(forTerminal(name, line) + "\n")
	}
	whole := text.String()
	p.Text = trimBlankLines(whole)
	for i, h := range headings {
		end := len(whole)
		if n := slices.IndexFunc(headings[i+1:], func(next heading) bool { return next.level <= h.level }); n >= 0 {
			end = headings[i+1+n].offset
		}
		p.Sections[i].Text = trimBlankLines(whole[h.offset:end])
	}
	if len(p.Sections) > 0 {
		p.Title = p.Sections[0].Title
	}
	return p
}

func isComment(line string) bool {
	line = strings.TrimSpace(line)
	_, after, closed := strings.Cut(line, "-->")
	return strings.HasPrefix(line, "<!--") && closed && after == ""
}

// forTerminal changes a line of a page that is not in a block of code.
func forTerminal(page, line string) string {
	if strings.HasPrefix(strings.TrimSpace(line), "|") {
		line = strings.ReplaceAll(line, `\|`, "|")
	}
	return codeOrOwnLink.ReplaceAllStringFunc(line, func(match string) string {
		if match == "](#" {
			return "](" + page + ".md#"
		}
		return match
	})
}

func trimBlankLines(text string) string { return strings.Trim(text, "\n") + "\n" }
