package etcdchange

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file describes a start of etcd, and compares two of them.

// nextStart is what etcd's unit would start now.
type nextStart struct {
	record.Launch
	// inputs are the files on which that depends.
	inputs []string
	// listens has the values of [config.EtcdListenOptions].
	listens []string
	// joinQuota is [model.Change.JoinQuota].
	joinQuota int64
	// certificate is [model.Change.Certificate].
	certificate model.Certificate
	// versionErr is why Launch.Etcd is empty.
	versionErr error
}

// readNext describes the next start of a unit.
func (c *Changes) readNext(ctx context.Context, s units.Service) nextStart {
	etcd := launch.Read(s.Unit)
	var next nextStart
	for _, command := range s.Start {
		next.Commands = append(next.Commands, record.Command(command))
	}
	for _, assignment := range s.Environment {
		if name, value, _ := strings.Cut(assignment, "="); !strings.HasPrefix(name, firstStartPrefix) {
			next.Variables = with(next.Variables, name, value)
		}
	}
	files := []string{etcd.Path("config-file").Text}
	for _, f := range s.EnvironmentFiles {
		matches, _ := filepath.Glob(f.Path) // an invalid pattern matches no file
		files = append(files, matches...)
	}
	for _, path := range files {
		if sum := c.checksums.of(path); sum != "" {
			next.Files = with(next.Files, path, sum)
		}
	}
	if !etcd.InContainer && filepath.Base(etcd.Program) == "etcd" && filepath.IsAbs(etcd.Program) {
		next.Program, next.SHA256 = etcd.Program, c.checksums.of(etcd.Program)
	}
	for _, option := range config.EtcdListenOptions() {
		next.listens = append(next.listens, etcd.Option(option).Text)
	}
	next.Quota = quotaOf(etcd.Option("quota-backend-bytes"))
	next.joinQuota = joinQuota(etcd, c.Unit.Config)
	next.certificate = c.Unit.RefusedAtStart(etcd)
	next.inputs = slices.Concat(s.Sources, files, []string{next.Program})
	next.Etcd, next.versionErr = c.versionOf(ctx, next.Launch)
	return next
}

// defaultQuota is etcd's quota without a setting.
const defaultQuota = 2 << 30

// quotaOf returns the quota that etcd takes from a setting, or 0 if it is unknown.
func quotaOf(s launch.Setting) int64 {
	switch n, err := strconv.ParseInt(cmp.Or(s.Text, "0"), 0, 64); {
	case s.Err != nil || err != nil:
		return 0
	case n < 0: // this turns the quota off
		return math.MaxInt64
	default:
		return cmp.Or(n, defaultQuota)
	}
}

// joinQuota returns the quota of a new member. The agent writes etcd.quota only when it starts the member, and only if
// the unit has no quota of its own. An operator's script can set one that the agent does not see.
func joinQuota(etcd *launch.Etcd, cfg config.Etcd) int64 {
	configured := ""
	for _, s := range cfg.Settings(model.Version{}) { // etcd.environment can have it, too
		configured = cmp.Or(s.Variables["ETCD_QUOTA_BACKEND_BYTES"], configured)
	}
	switch own := etcd.Option("quota-backend-bytes"); {
	case own.IsSet():
		return quotaOf(own)
	case configured != "":
		return quotaOf(launch.Setting{Text: configured})
	case etcd.Unseen != nil, etcd.Fault != nil, etcd.Wrapped && filepath.Base(etcd.Program) != "etcd-wrapper":
		return 0
	}
	return defaultQuota
}

// firstStartPrefix begins the names of the variables that an etcd with data ignores.
const firstStartPrefix = "ETCD_INITIAL_CLUSTER"

func firstStartVariables(s units.Service) (vars []units.EnvVar) {
	for _, assignment := range s.Environment {
		if name, value, _ := strings.Cut(assignment, "="); strings.HasPrefix(name, firstStartPrefix) {
			vars = append(vars, units.EnvVar{Name: name, Value: value})
		}
	}
	return vars
}

func with(all map[string]string, key, value string) map[string]string {
	if all == nil {
		all = map[string]string{}
	}
	all[key] = value
	return all
}

const (
	// versionAgain is how long the version of an unchanged unit counts, because etcd.version_command runs a program.
	versionAgain = 10 * time.Second
	// unitVersionAgain applies to a version that follows from the unit, and so changes together with it.
	unitVersionAgain = time.Minute
)

// knownVersion is the version that was last read for a start.
type knownVersion struct {
	of        record.Launch
	began, at time.Time
	version   string
	err       error
}

// forgetVersionBefore drops an earlier result of etcd.version_command, because the unit does not show a new program.
func (c *Changes) forgetVersionBefore(t time.Time) {
	if len(c.Unit.Config.VersionCommand) > 0 && c.version.began.Before(t) {
		c.version = knownVersion{}
	}
}

func (c *Changes) versionOf(ctx context.Context, l record.Launch) (string, error) {
	maxAge := versionAgain
	if len(c.Unit.Config.VersionCommand) == 0 && c.version.err == nil {
		maxAge = unitVersionAgain
	}
	if v := &c.version; time.Since(v.at) > maxAge || !reflect.DeepEqual(v.of, l) {
		v.began = time.Now()
		v.version, v.err = c.Unit.Version.Version(ctx)
		v.of, v.at = l, time.Now()
	}
	return c.version.version, c.version.err
}

// changedSince reports whether one of the inputs was written or replaced after a time.
func (n nextStart) changedSince(t time.Time) bool {
	return slices.ContainsFunc(n.inputs, func(path string) bool {
		var s unix.Stat_t
		return unix.Stat(path, &s) == nil && time.Unix(s.Ctim.Unix()).After(t)
	})
}

// differences names what the start to has, and from lacks.
func differences(from, to record.Launch) (names []string) {
	switch knowsBoth := from.Etcd != "" && to.Etcd != ""; {
	case knowsBoth && from.Etcd != to.Etcd:
		names = append(names, "etcd "+to.Etcd)
	case from.SHA256 != to.SHA256:
		names = append(names, "a new program")
	case !reflect.DeepEqual(from.Commands, to.Commands):
		names = append(names, "a new command line")
	}
	return slices.Concat(names, changedKeys(from.Variables, to.Variables), changedKeys(from.Files, to.Files))
}

func changedKeys(a, b map[string]string) []string {
	all := slices.Concat(slices.Collect(maps.Keys(a)), slices.Collect(maps.Keys(b)))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(key string) bool { return a[key] == b[key] })
}

// sameStart reports whether l is known, and starts the same etcd as other.
func sameStart(l *record.Launch, other record.Launch) bool {
	return l != nil && len(differences(*l, other)) == 0
}

// checksums reads each file only after it has changed.
type checksums map[string]checksum

type checksum struct {
	inode   uint64
	size    int64
	changed unix.Timespec
	sum     string
}

// of returns the SHA-256 of a regular file, or "" if it cannot be read.
func (all checksums) of(path string) string {
	var s unix.Stat_t
	if unix.Stat(path, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFREG {
		return ""
	}
	now := checksum{inode: s.Ino, size: s.Size, changed: s.Ctim, sum: all[path].sum}
	if now == all[path] {
		return now.sum
	}
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close() // ignore the error, because the file was only read
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return ""
	}
	now.sum = hex.EncodeToString(hash.Sum(nil))
	all[path] = now
	return now.sum
}
