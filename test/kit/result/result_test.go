package result

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestOf(t *testing.T) {
	lost := errors.New("3 writes are lost")
	late := fmt.Errorf("wait for a leader: %w", NotWithin(time.Minute))
	ctx, cancel := context.WithTimeoutCause(t.Context(), 0, NotWithin(time.Second))
	defer cancel()
	for _, c := range []struct {
		err  error
		want Kind
	}{
		{lost, Wrong},
		{late, Late},
		{context.Cause(ctx), Late},
		{fmt.Errorf("read: %w", context.DeadlineExceeded), Late},
		{fmt.Errorf("read: %w", os.ErrDeadlineExceeded), Late},
		{context.Canceled, Wrong},
		{As(NotJudged, lost), NotJudged},
		{errors.Join(late, As(NotJudged, lost)), Late},
		{errors.Join(late, During(time.Now(), time.Now(), late)), Lapse},
		{errors.Join(lost, During(time.Now(), time.Now(), late)), Wrong},
		{fmt.Errorf("%w\nmore", errors.Join(late, lost)), Wrong},
	} {
		if got := Of(c.err); got != c.want {
			t.Errorf("the kind of the error \"%v\" is %s, want %s", c.err, got, c.want)
		}
	}
	if As(Late, nil) != nil {
		t.Error("As(Late, nil) returned an error, want nil")
	}
}

// recorder is a test that only records its failures.
type recorder struct {
	testing.TB
	lines  []string
	failed bool
}

func (r *recorder) Helper()      {}
func (r *recorder) Failed() bool { return r.failed }
func (r *recorder) Errorf(format string, args ...any) {
	r.failed = true
	r.lines = append(r.lines, "    a_test.go:7: "+fmt.Sprintf(format, args...))
}

func TestError(t *testing.T) {
	r := &recorder{}
	Error(r, NotWithin(time.Minute))
	Error(r, NotWithin(time.Minute)) // Wrong, because the test has already failed
	var got []Kind
	for _, l := range r.lines {
		first, _, _ := strings.Cut(l, "\n")
		got = append(got, Read(first))
	}
	if len(got) != 2 || got[0] != Late || got[1] != Wrong {
		t.Errorf("kinds %v in the output %q, want late and wrong", got, r.lines)
	}
	if k := Read("    a_test.go:7: something else"); k != 0 {
		t.Errorf("a line without a kind is read as %s", k)
	}
}

// TestSpans checks that the output has the time of each lapse in an error.
func TestSpans(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 5).UTC() }
	want := []Span{{at(1), at(12)}, {at(40), at(55)}}
	wrongStatus := During(want[0].From, want[0].To, errors.New("the status is wrong"))
	noWrites := During(want[1].From, want[1].To, errors.New("no write has succeeded"))
	r := &recorder{}
	Error(r, fmt.Errorf("%w\nmore", errors.Join(wrongStatus, NotWithin(time.Minute), noWrites)))
	first, _, _ := strings.Cut(r.lines[0], "\n")
	if got := ReadSpans(first); Read(first) != Lapse || !slices.Equal(got, want) {
		t.Errorf("the line %q has the kind %s and the spans %v, want a lapse with %v", first, Read(first), got, want)
	}
}
