package rebuild

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/model"
)

// Contents describes the contents of a snapshot.
type Contents struct {
	Size     int64
	Revision int64
	// Applied is the index of the last log entry that the snapshot contains.
	Applied uint64
	// Term is the raft term of that entry, or 0 if it is unknown.
	Term uint64
	// Version is the cluster version, such as 3.6.0. It is empty if the snapshot does not contain
	// it.
	Version string
	Members []model.Member
	// Learners are those of the members that do not vote.
	Learners []model.MemberID
	// Removed are the members that were removed from the cluster.
	Removed []model.MemberID
	// Corrupt are the members with a CORRUPT alarm. etcd raises this alarm for member 0 if the
	// members' data differ, and no majority has the same data.
	Corrupt []model.MemberID
	// HasUsers reports whether etcd has users, so that clients can have tokens.
	HasUsers bool
	// WithoutLog is why [Export] has left out the entries that are only in the log, or nil.
	WithoutLog error
}

// ErrDamaged means that a file is not a complete snapshot.
var ErrDamaged = errors.New("the snapshot is incomplete or damaged: use another snapshot")

// ErrInUse means that a file is the database of a running etcd.
var ErrInUse = errors.New("a running etcd uses this database: stop etcd first, or make a snapshot with 'quorumd etcdctl snapshot save FILE'")

// Describe reads the contents of a snapshot. It first checks the checksum at the end of the file,
// except if noChecksum is true.
func Describe(ctx context.Context, path string, noChecksum bool) (c Contents, err error) {
	err = viewFile(path, func(f *os.File, size int64, tx *bbolt.Tx) error {
		if !noChecksum {
			if err := checkSum(ctx, f, size, func(int64, int64) {}); err != nil {
				return err
			}
		}
		c.Size = size
		return c.read(tx)
	})
	if err != nil {
		return Contents{}, fmt.Errorf("read snapshot %s: %w", path, err)
	}
	return c, nil
}

// lockTimeout is how long viewFile waits for the lock of a database. etcd holds it while it runs.
const lockTimeout = time.Second

// viewFile calls view with a snapshot or a database, unless the file was cut off.
func viewFile(path string, view func(f *os.File, size int64, tx *bbolt.Tx) error) (err error) {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close() // ignore the error, because the file was only read
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 {
		return fmt.Errorf("%w (the file is empty)", ErrDamaged)
	}
	// bbolt panics if a page is damaged, and follows a wrong page number beyond the end of the file.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%w (%v)", ErrDamaged, cause)
		}
	}()
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return ErrInUse
	}
	if err != nil {
		return fmt.Errorf("%w (%w)", ErrDamaged, err)
	}
	defer db.Close() // ignore the error, because the database was only read
	return db.View(func(tx *bbolt.Tx) error {
		if tx.Size() > info.Size() {
			return fmt.Errorf("%w (it was cut off after %d of %d bytes)", ErrDamaged, info.Size(), tx.Size())
		}
		return view(f, info.Size(), tx)
	})
}

func (c *Contents) read(tx *bbolt.Tx) error {
	keys := tx.Bucket(schema.Key.Name())
	if keys == nil {
		return fmt.Errorf("%w (it contains no data of etcd)", ErrDamaged)
	}
	if last, _ := keys.Cursor().Last(); len(last) >= 8 {
		c.Revision = int64(binary.BigEndian.Uint64(last))
	}
	if b := tx.Bucket(schema.Meta.Name()); b != nil {
		if index := b.Get(schema.MetaConsistentIndexKeyName); len(index) == 8 {
			c.Applied = binary.BigEndian.Uint64(index)
		}
		if term := b.Get(schema.MetaTermKeyName); len(term) == 8 {
			c.Term = binary.BigEndian.Uint64(term)
		}
		// If the last write was a deletion, a compaction removes this revision from the keys.
		if compacted := b.Get(schema.FinishedCompactKeyName); len(compacted) >= 8 {
			c.Revision = max(c.Revision, int64(binary.BigEndian.Uint64(compacted)))
		}
	}
	if b := tx.Bucket(schema.AuthUsers.Name()); b != nil {
		first, _ := b.Cursor().First()
		c.HasUsers = first != nil
	}
	if b := tx.Bucket(schema.Cluster.Name()); b != nil {
		c.Version = string(b.Get(schema.ClusterClusterVersionKeyName))
	}
	if b := tx.Bucket(schema.Members.Name()); b != nil {
		err := b.ForEach(func(_, v []byte) error {
			var m struct {
				ID         uint64   `json:"id"`
				Name       string   `json:"name"`
				PeerURLs   []string `json:"peerURLs"`
				ClientURLs []string `json:"clientURLs"`
				Learner    bool     `json:"isLearner"`
			}
			err := json.Unmarshal(v, &m)
			c.Members = append(c.Members, model.Member{ID: model.MemberID(m.ID), Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs})
			if m.Learner {
				c.Learners = append(c.Learners, model.MemberID(m.ID))
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if b := tx.Bucket(schema.MembersRemoved.Name()); b != nil {
		err := b.ForEach(func(k, _ []byte) error {
			id, err := model.ParseID[model.MemberID](string(k))
			c.Removed = append(c.Removed, id)
			return err
		})
		if err != nil {
			return err
		}
	}
	if b := tx.Bucket(schema.Alarm.Name()); b != nil {
		return b.ForEach(func(k, _ []byte) error {
			var a etcdserverpb.AlarmMember
			err := proto.Unmarshal(k, &a)
			if a.GetAlarm() == etcdserverpb.AlarmType_CORRUPT {
				c.Corrupt = append(c.Corrupt, model.MemberID(a.GetMemberID()))
			}
			return err
		})
	}
	return nil
}

// IsCorrupt reports whether the data of a member can be wrong, because of a CORRUPT alarm.
func (c Contents) IsCorrupt(id model.MemberID) bool {
	return slices.Contains(c.Corrupt, id) || slices.Contains(c.Corrupt, 0)
}

// Has reports whether a member belongs to the snapshot's cluster, or belonged to it before its
// removal.
func (c Contents) Has(id model.MemberID) bool {
	for _, m := range c.Members {
		if m.ID == id {
			return true
		}
	}
	for _, r := range c.Removed {
		if r == id {
			return true
		}
	}
	return false
}
