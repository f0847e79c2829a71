package config

import "strings"

// LocalBackupDir is the directory of [LocalBackups]. The agent does not create it, because it could be a missing mount.
const LocalBackupDir = "/var/lib/backups/etcd"

// LocalBackups is the section of quorumd.yaml with which each machine keeps its backups on its own disk.
const LocalBackups = `backup:
  url: file://` + LocalBackupDir + `
  log: {every: 10s, keep: 1d} # keep more when the backups no longer share a disk with etcd
  compress: true
  keep: 8
  keep_hourly: 24
  keep_daily: 7
`

// Retention returns which regular snapshots stay.
func (b Backup) Retention() Retention {
	r := b.Keep
	if !r.On() && b.ZeroKeep == [4]bool{} {
		r = DefaultRetention(b.URL)
	}
	return r.WithManual(b.Every)
}

// DefaultRetention returns the retention that init gives to a store of this kind.
func DefaultRetention(url string) Retention {
	r := Retention{Last: 8, Hourly: 24, Daily: 7, IsDefault: true}
	if strings.HasPrefix(url, "s3:") {
		r.Daily = 30
	}
	return r
}
