package peek

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
)

// The fields of mvccpb.KeyValue and of leasepb.Lease.
const (
	FieldKey, FieldVersion, FieldValue, FieldLease = 1, 4, 5, 6
	FieldID, FieldTTL                              = 1, 2
)

// Fields has the value of each small field of a message. For a field with bytes, that is their number.
type Fields [FieldLease + 1]int64

// Fields decodes a message that etcd has stored, and also returns the bytes of the field with the number FieldKey.
// proto.Unmarshal would need each value in memory.
func (s Span) Fields() (all Fields, key Span) {
	for at := int64(0); at < s.Size() && !s.HasFailed(); {
		head := s.Bytes(at, min(s.Size()-at, 2*binary.MaxVarintLen64))
		number, kind, tagSize := protowire.ConsumeTag(head)
		value, valueSize := protowire.ConsumeVarint(head[max(0, tagSize):])
		if tagSize < 0 || valueSize < 0 || kind != protowire.VarintType && kind != protowire.BytesType {
			s.Reject("an entry is invalid")
			break
		}
		if at += int64(tagSize + valueSize); int(number) < len(all) {
			all[number] = int64(value)
		}
		if kind == protowire.BytesType {
			content := s.Part(at, int64(value))
			if at += content.Size(); number == FieldKey {
				key = content
			}
		}
	}
	return all, key
}
