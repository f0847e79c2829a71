package repair

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/agent/restore"
)

func TestFullStateDisk(t *testing.T) {
	full := fmt.Errorf("save the phase of the restore: %w", syscall.ENOSPC)
	got := failedExclusion(t.Context(), restore.NotBegun{Err: full}, "/state").Error()
	if !strings.HasPrefix(got, "nothing was changed") || !strings.Contains(got, "free some space on the disk of /state") || strings.Contains(got, "quorumd status") {
		t.Errorf("before the first change, the error is: %s", got)
	}
	if got := failedExclusion(t.Context(), full, "/state").Error(); !strings.Contains(got, "unfinished") {
		t.Errorf("after the first change, the error is: %s", got)
	}
}
