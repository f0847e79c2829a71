package backups

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
)

func TestRowsAppearWithoutFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := io.Pipe()
		w, got := newPromptWriter(to), make([]byte, 100)
		for range 2 {
			fmt.Fprintln(w, "a")
			fmt.Fprintln(w, "b")
			if n, _ := from.Read(got); string(got[:n]) != "a\nb\n" {
				t.Errorf("got %q, want both rows at once", got[:n])
			}
		}
		from.Close()
		if fmt.Fprintln(w, "c"); w.Flush() == nil || w.Err() == nil {
			t.Error("a closed output is no error")
		}
	})
}
