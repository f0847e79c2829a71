package etcd

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// wireVersion is the version of the JSON values in this file. Increase it only for changes that
// older agents would misunderstand. Older agents ignore new fields.
const wireVersion = 1

// wireHolder is what etcd stores about the holder of a slot. Member and Cluster are hexadecimal, as
// in etcd's own tools.
type wireHolder struct {
	Version  int             `json:"version"`
	Instance string          `json:"instance"`
	Machine  string          `json:"machine,omitempty"`
	Boot     string          `json:"boot"`
	Member   model.MemberID  `json:"member"`
	Cluster  model.ClusterID `json:"cluster"`
	Reason   string          `json:"reason"`
	Phase    string          `json:"phase"`
	Client   string          `json:"client,omitempty"`
	Why      string          `json:"why,omitempty"`
	Since    time.Time       `json:"since"`
	// From is the lock's revision before MarkInProgress. If MarkInProgress is repeated with this
	// revision, it knows that the first call has succeeded.
	From int64 `json:"from,omitempty"`
}

// wireWaiter is the value of a queue entry, of a queue's tail, and of the key "turn". The order of
// the queue depends on the revisions of the keys, not on Since.
type wireWaiter struct {
	Version  int       `json:"version"`
	Instance string    `json:"instance"`
	Boot     string    `json:"boot"`
	Reason   string    `json:"reason"`
	Since    time.Time `json:"since"`
	// Client is the FleetLock client for which the instance waits, if any.
	Client string `json:"client,omitempty"`
	// Holding is true in the entry of a holder. It is only for display, because the agents recognize
	// such an entry by its missing lease.
	Holding bool `json:"holding,omitempty"`
}

// wireSlots is the value of the key "slots".
type wireSlots struct {
	Version int `json:"version"`
	Slots   int `json:"slots"`
}

func encodeHolder(h model.Holder, from int64) string {
	return encode(wireHolder{
		Version: wireVersion, Instance: string(h.Instance), Machine: h.Machine, Boot: h.Boot,
		Member: h.Member, Cluster: h.Cluster,
		Reason: string(h.Reason), Phase: string(h.Phase), Client: h.Client, Why: h.Why, Since: h.Since.UTC(), From: from,
	})
}

func encode(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // cannot happen with these structs
	}
	return string(b)
}

func decodeHolder(b []byte) (h model.Holder, from int64, err error) {
	var w wireHolder
	if err := json.Unmarshal(b, &w); err != nil {
		return h, 0, err
	}
	if err := checkVersion(w.Version); err != nil {
		return h, 0, err
	}
	if w.Instance == "" {
		return h, 0, fmt.Errorf("instance is missing")
	}
	phase := model.LockPhase(w.Phase)
	if phase != model.Reserved && phase != model.InProgress {
		return h, 0, fmt.Errorf("unknown phase %q", w.Phase)
	}
	if y := w.Since.UTC().Year(); y < 0 || y > 9999 {
		return h, 0, fmt.Errorf("since: invalid year %d", y)
	}
	return model.Holder{
		Instance: model.InstanceID(w.Instance), Machine: w.Machine, Boot: w.Boot,
		Member: w.Member, Cluster: w.Cluster,
		Reason: model.LockReason(w.Reason), Phase: phase, Client: w.Client, Why: w.Why, Since: w.Since,
	}, w.From, nil
}

// decodeWaiter decodes a wireWaiter. The caller must add the revision, which is not in the value.
func decodeWaiter(b []byte) (model.Waiter, error) {
	var w wireWaiter
	if err := json.Unmarshal(b, &w); err != nil {
		return model.Waiter{}, err
	}
	if err := checkVersion(w.Version); err != nil {
		return model.Waiter{}, err
	}
	if w.Instance == "" {
		return model.Waiter{}, fmt.Errorf("instance is missing")
	}
	since := w.Since.UTC()
	if y := since.Year(); y < 0 || y > 9999 {
		since = time.Time{} // JSON cannot encode this year, and the time is only for display
	}
	return model.Waiter{Instance: model.InstanceID(w.Instance), Reason: model.LockReason(w.Reason), Since: since, Boot: w.Boot, Client: w.Client}, nil
}

// MaxSlots limits the number of holders, because every read of the lock returns all holders.
const MaxSlots = 1000

func decodeSlots(b []byte) (int, error) {
	var w wireSlots
	if err := json.Unmarshal(b, &w); err != nil {
		return 0, err
	}
	if err := checkVersion(w.Version); err != nil {
		return 0, err
	}
	return w.Slots, checkSlots(w.Slots)
}

func checkSlots(n int) error {
	if n < 1 || n > MaxSlots {
		return fmt.Errorf("invalid number of slots %d: must be from 1 to %d", n, MaxSlots)
	}
	return nil
}

func checkVersion(v int) error {
	switch {
	case v < 1:
		return fmt.Errorf("version is missing")
	case v > wireVersion:
		return fmt.Errorf("version %d needs a newer quorumd", v)
	}
	return nil
}

// MalformedKeyError means that a key of the lock has an invalid value. It is then unknown which
// nodes hold the lock, so all operations fail until an operator corrects the key.
type MalformedKeyError struct {
	Key string
	Err error
}

func (e *MalformedKeyError) Error() string { return fmt.Sprintf("key %s: %v", e.Key, e.Err) }
func (e *MalformedKeyError) Unwrap() error { return e.Err }
