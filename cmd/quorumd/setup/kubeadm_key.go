package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/durable"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/cloud-config/deployment"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// withEncryption returns the configuration for setup-kubeadm --encrypt-backups. Unless printDryRun is set, it also creates
// the key. It never replaces a key that the configuration already names.
func withEncryption(ctx context.Context, a *cli.App, text []byte, dryRun bool) ([]byte, error) {
	if a.QuietConfig().Backup.Encryption.On() {
		return text, nil
	}
	path, err := filepath.Abs(config.Path(a.ConfigPath, a.Environ))
	if err != nil {
		return nil, err
	}
	key := filepath.Join(filepath.Dir(path), cloudconfig.BackupKeyFile)
	text = cloudconfig.WithEncryption(text, config.BackupEncryption{KeyFile: key})
	c, _, err := config.Parse(path, text, nil)
	if err != nil || dryRun {
		return text, err
	}
	if _, err := os.Lstat(path); err == nil && a.SourceManifest() == "" {
		return nil, cli.Mistake("this command has not written %s, so it does not change it: set backup.encryption.key_file yourself (docs/backups.md, Encrypt the backups)", path)
	}
	return text, ensureBackupKey(ctx, a, backupkey.File(key), c.Backup.URL)
}

// ensureBackupKey creates no key if the store has encrypted backups, because the node could not read them.
func ensureBackupKey(ctx context.Context, a *cli.App, key backupkey.File, url string) error {
	if _, err := os.Lstat(string(key)); !errors.Is(err, fs.ErrNotExist) {
		return checkBackupKey(ctx, string(key))
	}
	store, err := a.BackupStore(ctx, url)
	encrypted := 0
	if err == nil {
		_, encrypted, err = store.CountSnapshots(ctx)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for backups that already have a key: %w", err)
	}
	if encrypted > 0 {
		return cli.Mistake("%s already has encrypted backups: put their key into %s, and repeat this command; if it is lost, see docs/backups.md, Restore with another key", url, key)
	}
	if err = durable.MkdirAll(filepath.Dir(string(key)), 0o755); err == nil {
		_, err = backupkey.Renew(ctx, key)
	}
	if err != nil {
		return fmt.Errorf("create the backup key: %w; repeat this command as root", err)
	}
	a.UI.Say("Created %s. Copy it to the same path on the other nodes before you run this command there.", cli.Clean(key.String()))
	return nil
}

// checkBackupKey returns an error if the agent could not encrypt with a file. The path can be empty.
func checkBackupKey(ctx context.Context, path string) error {
	if path == "" {
		return nil
	}
	if _, err := backupkey.Load(ctx, backupkey.File(path)); err != nil {
		return cli.UsageError{Err: err}
	}
	return nil
}

func sayBackupKey(a *cli.App) {
	e := a.QuietConfig().Backup.Encryption
	if e.KeyFile == "" {
		return
	}
	a.UI.Say("The agent encrypts the backups with the key in %s.\n%s", cli.Clean(e.KeyFile), deployment.KeepBackupKey)
	if len(e.Recipients) == 0 {
		a.UI.Say(deployment.OfflineBackupKey)
	}
}
