package backup

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/agent/host/reserve"
)

// Options are the settings of a Store. Mounted and Reserve are for a directory, and those after them are for S3.
type Options struct {
	// Compress makes the store compress new snapshots with zstd. It reads both kinds in any case.
	Compress bool
	// Keys encrypts new snapshots and segments, and decrypts stored ones. It can be nil.
	Keys *backupkey.Ring
	// Expires gives new regular snapshots a name to which the default retention applies.
	Expires bool
	// Frugal makes the process save memory until end is called. It can be nil.
	Frugal func() (end func())
	// NeedsChoice turns [Store.CheckPlain] on, for the cluster with this Name.
	NeedsChoice bool
	Name        string
	// Mounted returns an error if a file system should be mounted at the directory, but is not. It can
	// be nil.
	Mounted func(ctx context.Context, dir string) error
	// Reserve returns the guard of the etcd on this machine, for the snapshots and the log. It can be nil.
	Reserve func(context.Context) reserve.Guard
	// KMSKey is the KMS key that encrypts new files. Default: the bucket's own encryption.
	KMSKey string
	// AES256 makes each upload request S3's own encryption with a header, which the policy of a
	// bucket can require. KMSKey overrides it.
	AES256 bool
	// VirtualHosts puts the bucket's name into the host name of a custom endpoint. Default: the name
	// is in the path.
	VirtualHosts bool
	// Credentials signs the requests. Default: the credentials in the SDK's configuration.
	Credentials aws.CredentialsProvider
	// Region is the region in which the store first looks for the bucket. If the bucket is in another
	// region, the store finds it there. Default: the region in the SDK's configuration, or else the
	// region of this instance.
	Region string
	// IPv6Only reports whether this machine has no IPv4 address. The store then uses the dual-stack
	// endpoint of S3, unless the SDK's configuration names another one.
	IPv6Only bool
	// NoMetadata keeps the store from contacting instance metadata for its region or its credentials.
	NoMetadata bool
}
