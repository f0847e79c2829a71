package etcd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/quorumd/quorumd/agent/model"
)

// slotHolder is the holder of one slot in the model. Its token is the revision of the holder's key
// in etcd. If the response with the revision was lost, the token is 0.
type slotHolder struct {
	owner      model.InstanceID
	inProgress bool
	token      int64
	from       int64 // the token before the change to "in progress"
}

// semaphoreState is the state of the lock in the model.
type semaphoreState struct {
	slots   int
	holders []slotHolder // sorted by owner
	// rev is the latest known revision of etcd. Each change of the lock must get a higher revision.
	rev int64
}

type opKind string

const (
	opAcquire opKind = "acquire" // acquire a slot, or change the held one if a token is given
	opMark    opKind = "mark"    // change the phase to "in progress"
	opRelease opKind = "release" // release the lock of any instance
	opRead    opKind = "read"
)

// opInput is an operation that a client has called.
type opInput struct {
	kind       opKind
	client     model.InstanceID
	owner      model.InstanceID // the instance whose lock is released
	token      int64            // the token that an earlier read returned
	inProgress bool
	why        string // identifies an attempt to acquire a slot
}

type opResult string

const (
	opDone    opResult = "done"
	opRefused opResult = "refused" // a comparison failed
	opFull    opResult = "full"    // refused because all slots are held
	opUnknown opResult = "unknown" // no response; etcd may apply the operation at any time, or never
)

// opOutput is the result that the client got.
type opOutput struct {
	result  opResult
	token   int64        // token of this client's lock after the operation
	rev     int64        // revision of the read or of the release; 0 if unknown
	holders []slotHolder // the holders that a read returned
	refusal string       // reason of a refusal
}

// semaphoreModel describes the lock for porcupine, a linearizability checker. porcupine searches
// for an order of the recorded operations in which the model returns the recorded results. An
// operation without a response can have any position after its call, even after all others.
func semaphoreModel(slots int) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return semaphoreState{slots: slots} },
		Step: func(s, in, out any) (bool, any) {
			return s.(semaphoreState).step(in.(opInput), out.(opOutput))
		},
		Equal: func(a, b any) bool {
			x, y := a.(semaphoreState), b.(semaphoreState)
			return x.rev == y.rev && slices.Equal(x.holders, y.holders)
		},
		Hash: func(s any) uint64 {
			sum := uint64(s.(semaphoreState).rev)
			for _, h := range s.(semaphoreState).holders {
				sum = sum*31 + uint64(h.token) + uint64(len(h.owner))
				for _, c := range []byte(h.owner) {
					sum = sum*31 + uint64(c)
				}
			}
			return sum
		},
		DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v: %+v", in, out) },
		DescribeState:     func(s any) string { return fmt.Sprintf("%+v", s) },
	}
}

func (s semaphoreState) find(owner model.InstanceID) int {
	return slices.IndexFunc(s.holders, func(h slotHolder) bool { return h.owner == owner })
}

// same reports whether two tokens can be equal. An unknown token is 0, and can be equal to any
// other.
func same(a, b int64) bool { return a == b || a == 0 || b == 0 }

// with returns the state in which h replaces the holder with index i. If i is -1, with adds h.
func (s semaphoreState) with(i int, h slotHolder) semaphoreState {
	holders := slices.Clone(s.holders)
	if i >= 0 {
		holders[i] = h
	} else {
		holders = append(holders, h)
		slices.SortFunc(holders, byOwner)
	}
	return semaphoreState{s.slots, holders, max(s.rev, h.token)}
}

func byOwner(a, b slotHolder) int { return cmp.Compare(a.owner, b.owner) }

// newer reports whether a token is higher than all earlier revisions. It returns true for an
// unknown token.
func (s semaphoreState) newer(token int64) bool { return token == 0 || token > s.rev }

func (s semaphoreState) step(in opInput, out opOutput) (bool, semaphoreState) {
	switch in.kind {
	case opAcquire:
		return s.acquire(in, out)
	case opMark:
		return s.mark(in, out)
	case opRelease:
		return s.release(in, out)
	}
	return s.read(out)
}

func (s semaphoreState) acquire(in opInput, out opOutput) (bool, semaphoreState) {
	i := s.find(in.client)
	acquired := slotHolder{owner: in.client, inProgress: in.inProgress, token: out.token}
	allowed := s.newer(out.token) &&
		(i < 0 && in.token == 0 && len(s.holders) < s.slots || i >= 0 && in.token != 0 && same(s.holders[i].token, in.token))
	switch out.result {
	case opRefused:
		return true, s
	case opFull:
		return len(s.holders) >= s.slots, s
	case opUnknown:
		if !allowed {
			return true, s
		}
		return true, s.with(i, acquired)
	}
	if i >= 0 && s.holders[i].inProgress == in.inProgress && same(s.holders[i].token, out.token) && s.holders[i].token != in.token {
		// An earlier call without a response has already acquired the slot.
		acquired.from = s.holders[i].from
		return true, s.with(i, acquired)
	}
	return allowed, s.with(i, acquired)
}

func (s semaphoreState) mark(in opInput, out opOutput) (bool, semaphoreState) {
	i := s.find(in.client)
	at := i >= 0 && same(s.holders[i].token, in.token)
	marked := slotHolder{owner: in.client, inProgress: true, token: out.token, from: in.token}
	switch {
	case out.result == opUnknown && (!at || !s.newer(out.token)):
		return true, s
	case out.result == opUnknown:
		return true, s.with(i, marked)
	case out.result != opDone:
		return i < 0 || s.holders[i].token != in.token, s
	case i >= 0 && s.holders[i].inProgress && s.holders[i].from == in.token && same(s.holders[i].token, out.token):
		return true, s.with(i, marked)
	}
	if !at || !s.newer(out.token) {
		return false, s
	}
	return true, s.with(i, marked)
}

func (s semaphoreState) release(in opInput, out opOutput) (bool, semaphoreState) {
	i := s.find(in.owner)
	if i < 0 || !same(s.holders[i].token, in.token) {
		return true, s // already released, or changed
	}
	if out.result == opRefused || out.result == opFull {
		return s.holders[i].token != in.token, s
	}
	if !s.newer(out.rev) {
		return false, s
	}
	return true, semaphoreState{s.slots, slices.Delete(slices.Clone(s.holders), i, i+1), max(s.rev, out.rev)}
}

// read checks that the client has read exactly the holders of the model. If the model did not know
// a holder's token, the token is now known.
func (s semaphoreState) read(out opOutput) (bool, semaphoreState) {
	if out.result != opDone {
		return true, s
	}
	if len(out.holders) != len(s.holders) || out.rev < s.rev {
		return false, s
	}
	for i, h := range s.holders {
		got := out.holders[i]
		if got.owner != h.owner || got.inProgress != h.inProgress || !same(h.token, got.token) {
			return false, s
		}
		got.from = h.from
		s = s.with(i, got)
	}
	s.rev = out.rev
	return true, s
}
