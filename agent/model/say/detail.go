package say

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Detail fills {text} with a finished sentence, as from an adapter. A short line can end it after a clause.
func Detail(sentence string) Text {
	if sentence == "" {
		return Text{}
	}
	return Text{kind: detail, words: sentence}
}

var (
	verbOrMark  = regexp.MustCompile(`%[a-z]|\{[tT]his [a-z]+}`)
	selfInWords = regexp.MustCompile(`[tT]his node|this instance`)
)

// Detailf returns a [Detail] that keeps the marks for its own node, also those of a Text among its values. The
// format has these marks of a [Phrase], and verbs of package fmt without flags.
func Detailf(format string, values ...any) Text {
	if false {
		_ = fmt.Sprintf(format, values...) // so that go vet checks the calls
	}
	return splice(format, verbOrMark, func(found string) Text {
		if found[0] == '{' || len(values) == 0 {
			return Phrase(found).With()
		}
		value := values[0]
		values = values[1:]
		if t, isText := value.(Text); isText {
			return t
		}
		return Detail(fmt.Sprintf(found, value))
	})
}

// FromSentence returns the data of a sentence that an agent has published without any, such as the error of a
// restart. It finds the marks by their words. Only this function and [Match] search a sentence.
func FromSentence(sentence string) Text {
	return splice(sentence, selfInWords, func(found string) Text { return Phrase("{" + found + "}").With() })
}

// splice returns a detail with a text in the place of each match.
func splice(words string, at *regexp.Regexp, textFor func(found string) Text) (t Text) {
	done := 0
	for _, m := range at.FindAllStringIndex(words, -1) {
		t, done = t.then(Detail(words[done:m[0]])).then(textFor(words[m[0]:m[1]])), m[1]
	}
	return t.then(Detail(words[done:]))
}

// then extends a detail. It joins adjacent words, so that equal sentences have equal data however they were made.
func (t Text) then(next Text) Text {
	switch {
	case next.IsEmpty():
		return t
	case next.kind != detail:
		return Text{kind: detail, values: cell{next, cell{Detail(t.words), t.values}}}
	}
	for _, v := range next.list() {
		t = t.then(v)
	}
	return Text{kind: detail, words: t.words + next.words, values: t.values}
}

// Trimmed returns a detail without the colon at its end, which an empty error leaves there.
func (t Text) Trimmed() Text {
	t.words = strings.TrimSuffix(t.words, ": ")
	return t
}

// IsFinished reports whether the text has no phrase of its own.
func (t Text) IsFinished() bool { return t.kind == detail || t.IsEmpty() }

// Or returns the text, or else the finished sentence.
func (t Text) Or(sentence string) Text { return cmp.Or(t, Detail(sentence)) }

// Hidden stands for a text that the reader may not see.
const Hidden = "…"

// Public returns the text with [Hidden] for each [Detail] and [Error], because these can have any words.
func (t Text) Public() Text {
	values := t.list()
	switch {
	case t.IsEmpty():
		return t
	case t.kind == detail, t.kind == failure:
		return Text{kind: t.kind, words: Hidden}
	}
	for i, v := range values {
		values[i] = v.Public()
	}
	return newText(t.kind, t.words, values)
}
