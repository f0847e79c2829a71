package upload

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/model"
)

// Keys returns what the agent tells the others about its keys. role is its part in the regular backups. Only one
// goroutine may call it.
func (b *Backups) Keys(ctx context.Context, role model.BackupRole) model.BackupKeys {
	if !role.Makes() {
		b.newestKeys.Store(nil) // another node makes the next one
	}
	if b.needsChoice(ctx) {
		return model.BackupKeys{NeedsChoice: true}
	}
	k := b.readKeys(ctx, backupkey.Cached)
	lacked := []string{k.Lacks(k)}
	if lacked[0] != "" {
		b.rereadNewestKeys(ctx)
	}
	for _, f := range b.Agent.View().Peers {
		lacked = append(lacked, k.Lacks(f.Value.BackupKeys))
	}
	lacked = slices.DeleteFunc(lacked, func(key string) bool { return key == "" })
	isNew := slices.ContainsFunc(lacked, func(key string) bool { return !slices.Contains(b.lackedKeys, key) })
	switch b.lackedKeys = lacked; {
	case isNew: // an operator has probably added a key, and the old one can be stolen
		return b.readKeys(ctx, backupkey.Now)
	case len(lacked) > 0:
		return b.readKeys(ctx, backupkey.Recent)
	}
	return k
}

// needsChoice reports whether the store refuses plain uploads. Each node asks, also if it makes no backups, or
// has no cluster yet.
func (b *Backups) needsChoice(ctx context.Context) bool {
	if time.Since(b.plainChecked) >= time.Duration(backupkey.Recent) {
		b.plainChecked = time.Now()
		ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
		defer cancel()
		err := b.Store.CheckPlain(ctx, b.Agent.View().Record.Cluster) // the next backup reports any other error
		b.lacksChoice = errors.Is(err, backup.ErrNoChoice)
	}
	return b.lacksChoice
}

// rereadNewestKeys ends the warning about the newest snapshot after an operator has made a new one on another node.
func (b *Backups) rereadNewestKeys(ctx context.Context) {
	if time.Since(b.newestKeysRead) < time.Duration(backupkey.Recent) {
		return
	}
	b.newestKeysRead = time.Now()
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	ctx, end := backup.AsJob(ctx)
	defer end()
	before := b.newestKeys.Load()
	if latest, err := b.Store.Latest(ctx, b.Agent.View().Record.Cluster, b.Agent.Findings()); err == nil { // the next backup reports the error
		b.newestKeys.CompareAndSwap(before, &latest.Good.Recipients)
	}
}

func (b *Backups) readKeys(ctx context.Context, f backupkey.Freshness) model.BackupKeys {
	ring := b.Store.Keys()
	k := model.BackupKeys{Encrypts: ring.Encrypts()}
	if newest := b.newestKeys.Load(); newest != nil {
		k.Newest = *newest
	}
	var err error
	if k.Has, err = ring.Own(ctx, f); err == nil {
		k.Uploads, err = ring.Recipients(ctx, f)
	}
	if err != nil {
		k.Err = err.Error()
	}
	return k
}

// hasOtherKeys reports whether the next snapshot would have other recipients than an earlier one.
func (b *Backups) hasOtherKeys(ctx context.Context, earlier backup.Snapshot) bool {
	next, err := b.Store.Keys().Recipients(ctx, backupkey.Cached)
	return err != nil || !slices.Equal(next, earlier.Recipients) // the upload reports the error
}
