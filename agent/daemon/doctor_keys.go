package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/access"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/doctor"
)

// maxExamined limits the descriptions that quorumd doctor reads in a store without a retention.
const maxExamined = 500

// examineEncryption compares this node's keys with those that the files in the store need.
func (n *node) examineEncryption(ctx context.Context, p parts, own model.ClusterID) doctor.Encryption {
	if n.cfg.Backup.URL == "" {
		return doctor.Encryption{}
	}
	ctx, cancel := context.WithTimeout(ctx, tryStoreWithin)
	defer cancel()
	ctx, end := backup.AsJob(ctx)
	defer end()
	store, err := n.openStore(ctx, p)
	if err != nil {
		return doctor.Encryption{Unknown: err}
	}
	if err := store.CheckPlain(ctx, own); errors.Is(err, backup.ErrNoChoice) {
		return doctor.Encryption{Key: fmt.Errorf("the node makes no backups in %w", err)}
	}
	return encryptionOf(ctx, store)
}

// examineFormerStores returns those that still have plain backups, or cannot be read.
func (n *node) examineFormerStores(ctx context.Context, p parts) (found []doctor.FormerStore) {
	if n.cfg.Backup.URL == "" { // no newer backup takes their place
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tryStoreWithin)
	defer cancel()
	ctx, end := backup.AsJob(ctx)
	defer end()
	for _, url := range access.FormerStores(n.cfg) {
		f := doctor.FormerStore{URL: url, SavedIn: filepath.Join(n.cfg.StateDir, record.StoresFile)}
		store, err := backup.Open(ctx, url, n.storeOptions(p))
		if err == nil {
			f.Plain, _, err = store.CountSnapshots(ctx)
		}
		if err == nil {
			var needed [][]string
			needed, err = store.LogRecipients(ctx)
			f.PlainLog = hasPlain(needed)
		}
		if f.Unknown = err; err != nil || f.Plain > 0 || f.PlainLog {
			found = append(found, f)
		}
	}
	return found
}

func hasPlain(all [][]string) bool {
	return slices.ContainsFunc(all, func(recipients []string) bool { return len(recipients) == 0 })
}

func encryptionOf(ctx context.Context, store *backup.Store) (e doctor.Encryption) {
	keys, encrypted := store.Keys(), 0
	e.On = keys.Encrypts()
	_, e.Key = keys.Own(ctx, backupkey.Now)
	if file, ok := keys.Source.(backupkey.File); ok {
		if info, err := os.Stat(string(file)); err == nil && info.Mode()&0o044 != 0 {
			e.OpenFile = string(file)
		}
	}
	if e.Plain, encrypted, e.Unknown = store.CountSnapshots(ctx); !e.On && encrypted == 0 {
		return doctor.Encryption{}
	}
	list, errList := store.List(ctx, 0, maxExamined)
	needed, errLog := store.LogRecipients(ctx)
	e.Unknown = errors.Join(e.Unknown, errList, errLog)
	e.PlainLog = hasPlain(needed)
	if e.Key != nil || len(list) == 0 {
		return e
	}
	if err := store.CheckKey(ctx, list[0]); backup.LacksKey(err) {
		e.Key = err
		return e
	}
	for _, s := range list {
		needed = append(needed, s.Recipients)
	}
	for _, recipients := range needed {
		if len(recipients) == 0 || slices.Contains(e.Lacks, recipients[0]) {
			continue
		}
		if _, err := keys.For(ctx, recipients); err != nil {
			e.Lacks = append(e.Lacks, recipients[0])
		}
	}
	return e
}
