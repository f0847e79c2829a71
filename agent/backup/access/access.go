// Package access turns the configuration into the options and the keys with which the agent and the commands open
// the backup store.
package access

import (
	"context"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/member/platform"
	"github.com/quorumd/quorumd/lifecycle"
)

// Options returns the options of a backup store that the configuration sets.
func Options(c config.Backup) backup.Options {
	return backup.Options{Compress: c.Compress, Expires: c.Retention().IsDefault, Keys: Keys(c.Encryption, false), KMSKey: c.KMSKey, AES256: c.AES256, VirtualHosts: c.VirtualHosts}
}

// NodeOptions is like [Options], and adds how this node reaches S3.
func NodeOptions(c config.Backup, p platform.Platform) backup.Options {
	o := Options(c)
	o.IPv6Only, o.NoMetadata = p.ID.PrivateIP.Is6(), p.AWS == nil
	if p.AWS != nil {
		o.Credentials, o.Region = p.AWS.Credentials(), p.ID.Region
	}
	return o
}

// Keys returns the keys that the configuration names. It reads them only when a file needs them.
func Keys(c config.BackupEncryption, ipv6Only bool) *backupkey.Ring {
	ring := &backupkey.Ring{Others: c.Recipients}
	if c.KeyFile != "" {
		ring.Source = backupkey.File(c.KeyFile)
	} else if c.KeyParameter != "" {
		ring.Source = unopenedParameter{Name: c.KeyParameter, IPv6Only: ipv6Only}
	}
	return ring
}

// KeyParameter is an SSM parameter as a [backupkey.Editable].
type KeyParameter struct {
	*lifecycle.Parameter
	Name string
}

func (p KeyParameter) String() string { return "the SSM parameter " + p.Name }

// Replace implements [backupkey.Editable].
func (p KeyParameter) Replace(ctx context.Context, text string) error {
	_, err := p.Overwrite(ctx, text)
	return err
}

// unopenedParameter is for a command, which must not depend on SSM unless it decrypts.
type unopenedParameter lifecycle.ParameterConfig

func (u unopenedParameter) String() string { return KeyParameter{Name: u.Name}.String() }

func (u unopenedParameter) Read(ctx context.Context) (string, error) {
	p, closeClient, err := lifecycle.OpenParameter(ctx, lifecycle.ParameterConfig(u))
	if err != nil {
		return "", err
	}
	defer closeClient()
	return p.Read(ctx)
}
