package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// TestVolume checks the id for different kinds of disks. Each case contains the files that Linux
// shows for the disk in /sys.
func TestVolume(t *testing.T) {
	const nvme0, nvme1 = "devices/nvme0/nvme0n1", "devices/nvme1/nvme1n1"
	for _, tt := range []struct {
		name   string
		device string            // path in sysfs of the directory's disk
		files  map[string]string // content of each file; the key is its path in sysfs
		links  map[string]string // target of each symbolic link; both are paths in sysfs
		want   string
	}{
		{name: "EBS volume", device: nvme1, files: map[string]string{nvme1 + "/device/serial": "vol0123456789abcdef0  \n"}, want: "vol-0123456789abcdef0"},
		{name: "partition of an EBS volume", device: nvme1 + "/nvme1n1p9",
			files: map[string]string{nvme1 + "/device/serial": "vol0a\n", nvme1 + "/nvme1n1p9/partition": "9\n"}, want: "vol-0a"},
		{name: "an instance store", device: nvme1, files: map[string]string{nvme1 + "/device/serial": "AWS1B2C3\n"}, want: "AWS1B2C3"},
		{name: "a virtio disk", device: "devices/vda", files: map[string]string{"devices/vda/serial": "disk1\n"}, want: "disk1"},
		{name: "a virtio disk without a serial number", device: "devices/vda", files: map[string]string{"devices/vda/serial": "\n"}},
		{name: "a Xen disk", device: "devices/xvda", files: map[string]string{"devices/xvda/size": "1\n"}},
		{name: "a file system without a device"},
		{name: "LVM over two volumes", device: "devices/dm-0",
			files: map[string]string{nvme0 + "/device/serial": "vol0b", nvme1 + "/device/serial": "vol0a", "devices/dm-0/size": "1"},
			links: map[string]string{"devices/dm-0/slaves/a": nvme0, "devices/dm-0/slaves/b": nvme1}, want: "vol-0a+vol-0b"},
		{name: "LVM over a volume without a serial number", device: "devices/dm-0",
			files: map[string]string{nvme0 + "/device/serial": "vol0b", nvme1 + "/size": "1", "devices/dm-0/size": "1"},
			links: map[string]string{"devices/dm-0/slaves/a": nvme0, "devices/dm-0/slaves/b": nvme1}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir, sysfs := t.TempDir(), t.TempDir()
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			for name, content := range tt.files {
				must(os.MkdirAll(filepath.Dir(filepath.Join(sysfs, name)), 0o700))
				must(os.WriteFile(filepath.Join(sysfs, name), []byte(content), 0o600))
			}
			if tt.device != "" {
				numbers, err := deviceOf(dir)
				must(err)
				if tt.links == nil {
					tt.links = map[string]string{}
				}
				tt.links["dev/block/"+numbers] = tt.device
			}
			for from, to := range tt.links {
				must(os.MkdirAll(filepath.Dir(filepath.Join(sysfs, from)), 0o700))
				must(os.Symlink(filepath.Join(sysfs, to), filepath.Join(sysfs, from)))
			}
			want := model.Volume{ID: tt.want, Shared: tt.want != ""}
			if got := volumeIn(sysfs, Dirs{Data: filepath.Join(dir, "not", "there", "yet")}, dir); got != want {
				t.Errorf("volumeIn returned the volume %+v, want %+v", got, want)
			}
		})
	}
}

// TestVolumeOfLog checks that the id also contains the disk of a separate write-ahead log. The
// agent must notice if that disk was replaced, because the log contains the member's votes and
// newest entries.
func TestVolumeOfLog(t *testing.T) {
	dir, log, sysfs := t.TempDir(), "/proc", t.TempDir() // /proc is never on the same device as dir
	for at, serial := range map[string]string{dir: "vol0a", log: "vol0b"} {
		device, err := deviceOf(at)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Join(sysfs, "dev", "block", device), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(sysfs, "dev", "block", device, "serial"), []byte(serial), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		dirs     Dirs
		stateDir string
		want     model.Volume
	}{
		{Dirs{Data: dir}, log, model.Volume{ID: "vol-0a"}},
		{Dirs{Data: dir, WAL: log}, "/sys", model.Volume{ID: "vol-0a/vol-0b"}},
		{Dirs{Data: dir, WAL: log}, log, model.Volume{ID: "vol-0a/vol-0b", Shared: true}},
	} {
		if got := volumeIn(sysfs, tt.dirs, tt.stateDir); got != tt.want {
			t.Errorf("volumeIn returned %+v, want %+v (directories %+v, agent's state in %s)", got, tt.want, tt.dirs, tt.stateDir)
		}
	}
}
