package result

import (
	"context"
	"errors"
	"fmt"
	"os"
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
