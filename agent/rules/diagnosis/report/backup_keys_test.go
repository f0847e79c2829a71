package report_test

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

func TestBackupKeyWarnings(t *testing.T) {
	has := func(keys ...string) model.BackupKeys {
		return model.BackupKeys{Encrypts: true, Has: keys, Uploads: keys[:1]}
	}
	for name, c := range map[string]struct {
		own, other model.BackupKeys
		store      string
		want       string
	}{
		"no encryption":      {},
		"the same key":       {own: has("a"), other: has("a")},
		"an agent starts":    {own: has("a"), other: model.BackupKeys{Encrypts: true}},
		"an earlier release": {own: has("a"), want: "i-1 does not encrypt its backups, although i-2 does"},
		"this node is plain": {other: has("a"), want: "i-2 does not encrypt its backups, although i-1 does"},
		"half of a change":   {own: has("b", "a"), other: has("a"), want: "i-1 lacks the key with which i-2 encrypts backups (b)"},
		"a key for each":     {own: has("b"), other: has("a"), store: "own"},
		"turned off":         {other: model.BackupKeys{Newest: []string{"a"}}, want: "i-2 cannot decrypt"},
		"a new store":        {other: model.BackupKeys{NeedsChoice: true}, want: "i-1 makes no backups, because each reader of its new store"},
		"a lost file":        {own: has("a"), other: model.BackupKeys{Encrypts: true, Err: "gone"}, want: "i-1 cannot read its backup key: gone; let i-1 read the file or the parameter"},
	} {
		n := rulestest.BackupNode{View: model.View{BackupKeys: c.own}, First: model.Peer{BackupRole: model.BackupsWorking, BackupKeys: c.other, StoreUse: model.StoreUse{ID: c.store}}}
		got := ""
		for _, w := range n.At(0).Warnings {
			if w.Name == model.WarnBackupKeyMissing || w.Name == problem.BackupsPlain.Name {
				got += w.Detail
			}
		}
		if (got == "") != (c.want == "") || !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got the warnings %q, want %q", name, got, c.want)
		}
	}
}
