package datadir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestHolder(t *testing.T) {
	dir := t.TempDir()
	snap := filepath.Join(dir, "member", "snap")
	if err := os.MkdirAll(snap, 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := os.Create(filepath.Join(snap, "db"))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for lock, want := range map[int]int{syscall.LOCK_EX: os.Getpid(), syscall.LOCK_SH: 0, syscall.LOCK_UN: 0} {
		if err := syscall.Flock(int(db.Fd()), lock); err != nil {
			t.Fatal(err)
		}
		if got := Holder(dir); got != want {
			t.Errorf("with the lock %d, the holder is %d, want %d", lock, got, want)
		}
	}
}

func TestHolderPrefersDevice(t *testing.T) {
	const locks = "1: FLOCK  ADVISORY  WRITE 11 00:2a:77 0 EOF\n1: -> FLOCK  ADVISORY  WRITE 12 fe:01:77 0 EOF\n" +
		"2: FLOCK  ADVISORY  WRITE 13 fe:01:77 0 EOF\n3: FLOCK  ADVISORY  WRITE 14 00:2b:77 0 EOF\n4: FLOCK  ADVISORY  WRITE 15 fe:01:177 0 EOF\n"
	for device, want := range map[string]int{"fe:01": 13, "00:2a": 11, "00:99": 14} {
		if got := holderIn(locks, device, 77); got != want {
			t.Errorf("on the device %s, the holder is %d, want %d", device, got, want)
		}
	}
}
