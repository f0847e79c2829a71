package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/quorumd/quorumd/agent/config"
)

// All commands follow these rules:
//
//   - Results go to stdout and messages to stderr, so that a pipe gets only results.
//   - Only a terminal gets colour, unless NO_COLOR is set or TERM is dumb.
//   - An error begins with "quorumd: ". Configuration errors begin with file and line instead, so
//     that editors can jump to the line.
//   - Control characters in data from other machines are replaced.

// UI has the input and the outputs of a command.
type UI struct {
	In       io.Reader
	Out, Err io.Writer
	// Terminal is set if Out is a terminal.
	Terminal bool
	// colour is set if Out supports colours.
	colour bool
	// outcome is set between BeginOutcome and EndOutcome.
	outcome *outcome
}

func NewUI(in io.Reader, out, err io.Writer, environ []string) *UI {
	u := &UI{In: in, Out: out, Err: err, Terminal: IsTerminal(out)}
	u.colour = u.Terminal && !slices.ContainsFunc(environ, func(e string) bool {
		return e == "TERM=dumb" || strings.HasPrefix(e, "NO_COLOR=") && e != "NO_COLOR="
	})
	return u
}

// IsTerminal reports whether w is a character device other than /dev/null.
func IsTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}

// WriteSecret writes a result with a private key. If Out is a file, only its owner can read it from then on.
func (u *UI) WriteSecret(data []byte) error {
	if f, isFile := u.Out.(*os.File); isFile {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Mode().Perm()&^0o600 != 0 {
			if err := f.Chmod(0o600); err != nil {
				return fmt.Errorf("the output has a private key, but other users could read its file, so nothing was written: %w; choose a file that you own", err)
			}
		}
	}
	_, err := u.Out.Write(data)
	return err
}

// Say writes one line to stderr. It leaves out a private key, which an operator can have typed in place of any value.
func (u *UI) Say(format string, args ...any) {
	fmt.Fprintln(u.Err, config.RedactKeys(fmt.Sprintf(format, args...)))
}

// Confirm asks the operator for a "yes". With --yes, it does not ask.
func (u *UI) Confirm(ctx context.Context, yes bool) error {
	if yes {
		return nil
	}
	u.Say("Type 'yes' to continue:")
	// Ctrl-C only cancels ctx, and does not end the read. The process exits soon after that.
	typed := make(chan string, 1)
	go func() {
		word, _ := bufio.NewReader(u.In).ReadString('\n') // treat an error as a missing confirmation
		typed <- word
	}()
	const refused = "not confirmed, nothing was changed"
	select {
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", refused, context.Cause(ctx))
	case word := <-typed:
		if strings.TrimSpace(word) != "yes" {
			return errors.New(refused)
		}
	}
	return nil
}

// JSON writes a result as indented JSON.
func (u *UI) JSON(v any) error {
	enc := json.NewEncoder(u.Out)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// The styles of Paint, as ANSI codes.
const (
	Bold = "1"
	Red  = "31"
)

// Paint colours s if the output supports it. Do not use it in a table, because the table would
// count the colour codes as characters.
func (u *UI) Paint(style, s string) string {
	if !u.colour || s == "" {
		return s
	}
	return "\x1b[" + style + "m" + s + "\x1b[0m"
}

// Table writes rows in aligned columns. An empty cell becomes a dash, except in the last column.
// All rows must have as many cells as the header.
func Table(w io.Writer, header []string, rows [][]string) error {
	rows = append([][]string{header}, rows...)
	width := make([]int, len(header))
	for _, row := range rows {
		for i, c := range row {
			row[i] = Clean(c)
			if row[i] == "" && i < len(row)-1 {
				row[i] = "-"
			}
			width[i] = max(width[i], utf8.RuneCountInString(row[i]))
		}
	}
	for _, row := range rows {
		var line strings.Builder
		for i, c := range row {
			fmt.Fprintf(&line, "%-*s  ", width[i], c)
		}
		if _, err := fmt.Fprintln(w, strings.TrimRight(line.String(), " ")); err != nil {
			return err
		}
	}
	return nil
}

// Clean replaces characters that could move the cursor of a terminal or break a line.
func Clean(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		if unicode.IsSpace(r) {
			return ' '
		}
		return '?'
	}, s)
}

func OrUnknown(s string) string {
	if s == "" {
		return "unknown"
	}
	return Clean(s)
}

// SayClean prints a line that can contain text from a file.
func (a *App) SayClean(format string, args ...any) {
	a.UI.Say("%s", Clean(fmt.Sprintf(format, args...)))
}

// IsStdin reports whether the argument of restore names standard input.
func IsStdin(argument string) bool {
	named, _ := os.Stat(argument) // SameFile returns false after an error
	stdin, _ := os.Stdin.Stat()
	return argument == "-" || os.SameFile(named, stdin)
}
