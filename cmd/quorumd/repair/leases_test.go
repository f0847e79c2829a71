package repair

import (
	"errors"
	"testing"

	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

func TestBothLeaseFlags(t *testing.T) {
	if err := checkLeaseFlags(restore.Options{DropLeases: true, KeepLeases: true}); !errors.As(err, new(cli.UsageError)) {
		t.Errorf("got the error %v, want a mistake of usage", err)
	}
}
