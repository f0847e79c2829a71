package upload

import (
	"context"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/model"
)

// TestKeysFollowTheStore has an agent whose newest known snapshot is no longer the store's newest one.
func TestKeysFollowTheStore(t *testing.T) {
	store, err := backup.Open(t.Context(), "file://"+t.TempDir(), backup.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b := &Backups{Store: store, Agent: &fakeAgent{view: func() model.View { return model.View{Record: model.Record{Cluster: 1}} }}}
	for call, want := range []int{0, 1} { // the second call is too early for another request
		b.newestKeys.Store(&[]string{"age1old"})
		if got := b.Keys(t.Context(), model.BackupsWorking).Newest; len(got) != want {
			t.Errorf("call %d: the newest snapshot needs %v, want %d keys", call, got, want)
		}
	}
}

// countedKeys is a source of keys that counts its reads.
type countedKeys struct {
	text  string
	reads int
}

func (s *countedKeys) Read(context.Context) (string, error) { s.reads++; return s.text, nil }
func (*countedKeys) String() string                         { return "the parameter" }

// TestNewKeyOfAnotherNode has an agent that has read its parameter just before another one uses a new key.
func TestNewKeyOfAnotherNode(t *testing.T) {
	source, other := &countedKeys{}, model.Peer{}
	addKey := func() (public string) {
		var err error
		if source.text, public, err = backupkey.Prepend(source.text); err != nil {
			t.Fatal(err)
		}
		return public
	}
	store, err := backup.Open(t.Context(), "file://"+t.TempDir(), backup.Options{Keys: &backupkey.Ring{Source: source}})
	if err != nil {
		t.Fatal(err)
	}
	b := &Backups{Store: store, Agent: &fakeAgent{view: func() model.View {
		return model.View{Record: model.Record{Cluster: 1}, Peers: map[model.InstanceID]model.Fact[model.Peer]{"b": {Value: other}}}
	}}}
	addKey()
	b.Keys(t.Context(), model.BackupsWorking)
	other.BackupKeys.Uploads = []string{addKey()}
	if got := b.Keys(t.Context(), model.BackupsWorking).Uploads; !slices.Equal(got, other.BackupKeys.Uploads) {
		t.Errorf("the next upload is for %v, want the new key %v", got, other.BackupKeys.Uploads)
	}
	other.BackupKeys.Uploads = []string{"age1unknown"}
	b.Keys(t.Context(), model.BackupsWorking)
	before := source.reads
	if b.Keys(t.Context(), model.BackupsWorking); source.reads != before {
		t.Errorf("a key that stays missing has caused %d more reads, want none within a minute", source.reads-before)
	}
}
