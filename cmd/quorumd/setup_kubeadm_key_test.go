package main

import (
	"os"
	"strings"
	"testing"
)

func TestSetupKubeadmEncrypts(t *testing.T) {
	t.Parallel()
	n := newKubeadmNode(t)
	n.await(exitOK, "key_file", "setup-kubeadm", "--encrypt-backups", "--dry-run")
	n.await(exitOK, "(?s)Created the file .*not next to the backups", "setup-kubeadm", "--encrypt-backups")
	n.await(exitOK, "encrypted", "backup", "verify")
	n.await(exitOK, "^Kept ", "setup-kubeadm", "--encrypt-backups")
	n.must(os.Chmod(n.path("backup.key"), 0o644))
	if out, _ := n.quorumd("doctor"); !strings.Contains(out, "other users can read the backup key") {
		t.Errorf("quorumd doctor accepts the mode of the key:\n%s", out)
	}

	n.must(os.Rename(n.path("backup.key"), n.path("copy.key")))
	n.await(exitUsage, "backup.key does not exist", "setup-kubeadm", "--encrypt-backups")
	prepare := []string{"kubeadm", "prepare", "--latest", "--dir", n.path("restore")}
	n.await(exitFailed, "encrypted for the key age1.*backup.key does not exist", prepare...)
	n.await(exitOK, "Prepared", append(prepare, "--backup-key", n.path("copy.key"))...)
	n.edit("backup.encryption.key_file:", "#")
	n.await(exitUsage, "already has encrypted backups", "setup-kubeadm", "--encrypt-backups")
}
