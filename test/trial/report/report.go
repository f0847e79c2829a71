// Package report writes the one file that the user of a trial can send to a maintainer. It has the versions, each step
// with its duration and verdict, and the evidence of a failure. It has no secrets and no account ids.
package report

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/trial/plan"
)

// Write writes the record as Markdown, with the most important parts first.
func Write(w io.Writer, r plan.Record) error {
	var b strings.Builder
	network := "its own VPC"
	if r.Spec.VPC != "" {
		network = "a given VPC"
	}
	fmt.Fprintf(&b, "# Trial of quorumd\n\n**%s**\n\n* trial: %s, with %s and %s, in %s in %s\n",
		summary(r), r.Spec.Name, r.Spec.Format, r.Spec.System, network, r.Spec.AWS.Region)
	for _, name := range slices.Sorted(maps.Keys(r.Versions)) {
		fmt.Fprintf(&b, "* %s: %s\n", name, oneLine(r.Versions[name]))
	}
	b.WriteString("\n| step | began (UTC) | duration | verdict | detail |\n|---|---|--:|---|---|\n")
	var sections []plan.Evidence
	for _, s := range r.Steps {
		began, detail := "", oneLine(s.Detail)
		if !s.Began.IsZero() {
			began = s.Began.UTC().Format(time.DateTime)
		}
		if s.Verdict == plan.Failed || s.Verdict == plan.Interrupted {
			sections, detail = append(sections, plan.Evidence{Title: fmt.Sprintf("Error of the step %q", s.Name), Text: s.Detail}), "see below"
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n", s.Name, began, s.Took.Round(time.Second), s.Verdict, detail)
	}
	if len(r.Left) > 0 {
		sections = append(sections, plan.Evidence{Title: "Left in the account", Text: strings.Join(r.Left, "\n")})
	}
	for _, s := range slices.Concat(sections, r.Evidence) {
		fmt.Fprintf(&b, "\n## %s\n\n````\n%s\n````\n", s.Title, excerpt(s.Text))
	}
	text := mask(b.String())
	for _, private := range []string{r.Account, r.Spec.Dir} { // a directory often has the user's name
		if len(private) > 1 {
			text = strings.ReplaceAll(text, private, hidden)
		}
	}
	_, err := io.WriteString(w, text)
	return err
}

func oneLine(text string) string { return strings.Join(strings.Fields(mask(text)), " ") }

func summary(r plan.Record) string {
	omitted := 0
	for _, s := range r.Steps {
		switch s.Verdict {
		case plan.Failed:
			return fmt.Sprintf("The trial has FAILED in the step %q.", s.Name)
		case plan.Interrupted:
			return fmt.Sprintf("The trial was interrupted in the step %q.", s.Name)
		case plan.NotRun:
			omitted++
		}
	}
	switch {
	case !r.Ended:
		return "The trial still runs, or was killed."
	case omitted > 0:
		return fmt.Sprintf("The trial has passed, but has run only %d of its %d steps.", len(r.Steps)-omitted, len(r.Steps))
	}
	return "The trial has passed."
}
