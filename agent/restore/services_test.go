package restore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestUnsavedPhaseChangesNothing has a state directory that takes no file, as on a full disk.
func TestUnsavedPhaseChangesNothing(t *testing.T) {
	r := plannedRestore(t)
	r.Managed, r.store.Dir = true, filepath.Join(t.TempDir(), "state")
	must(t, os.Symlink("missing/directory", r.store.Dir))
	_, err := r.ExcludeAgent(t.Context(), func(step string) { t.Errorf("the restore has gone on with %q", step) })
	if !errors.As(err, new(NotBegun)) {
		t.Errorf("got the error %v, want one that says that the step has not begun", err)
	}
}
