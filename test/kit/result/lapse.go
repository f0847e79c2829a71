package result

import (
	"strings"
	"time"
)

// Span is the time for which a lapse has lasted.
type Span struct{ From, To time.Time }

func (s Span) String() string {
	return s.From.UTC().Format(time.RFC3339Nano) + "/" + s.To.UTC().Format(time.RFC3339Nano)
}

// During marks an error as a [Lapse] that has lasted from one time to another. If err is nil, During returns nil.
func During(from, to time.Time, err error) error {
	if err == nil {
		return nil
	}
	return marked{err, Lapse, &Span{from, to}}
}

// spansOf returns the spans of all lapses in an error.
func spansOf(err error) (all []Span) {
	switch e := err.(type) {
	case marked:
		if e.span != nil {
			return []Span{*e.span}
		}
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			all = append(all, spansOf(part)...)
		}
	case interface{ Unwrap() error }:
		return spansOf(e.Unwrap())
	}
	return all
}

// ReadSpans returns the spans of the lapses that a line of a test's output reports.
func ReadSpans(line string) (all []Span) {
	if Read(line) != Lapse {
		return nil
	}
	for word := range strings.FieldsSeq(line) {
		first, second, _ := strings.Cut(word, "/")
		from, errFrom := time.Parse(time.RFC3339Nano, first)
		to, errTo := time.Parse(time.RFC3339Nano, second)
		if errFrom == nil && errTo == nil {
			all = append(all, Span{from, to})
		}
	}
	return all
}
