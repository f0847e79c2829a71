package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumd/quorumd/agent/model"
)

// Record types of etcd's write-ahead log (server/storage/wal).
const (
	recordMetadata = 1
	recordCRC      = 4
)

// record is one record of the write-ahead log (walpb.Record in etcd).
type record struct {
	kind uint64
	crc  uint32
	data []byte
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// parseHead reads the ids of the member and the cluster from the beginning of a segment. Every
// segment begins with a record that contains a checksum. The second record contains the ids.
func parseHead(b []byte) (model.MemberID, model.ClusterID, error) {
	first, b, err := nextRecord(b)
	if err != nil {
		return 0, 0, fmt.Errorf("first record: %w", err)
	}
	if first.kind != recordCRC {
		return 0, 0, fmt.Errorf("first record is of type %d, not a checksum", first.kind)
	}
	meta, _, err := nextRecord(b)
	if err != nil {
		return 0, 0, fmt.Errorf("metadata record: %w", err)
	}
	if meta.kind != recordMetadata {
		return 0, 0, fmt.Errorf("second record is of type %d, not metadata", meta.kind)
	}
	if crc32.Update(first.crc, castagnoli, meta.data) != meta.crc {
		return 0, 0, errors.New("metadata record: checksum does not match")
	}
	var member, cluster uint64
	err = eachField(meta.data, func(num protowire.Number, v uint64, _ []byte) {
		switch num {
		case 1:
			member = v
		case 2:
			cluster = v
		}
	})
	if err != nil {
		return 0, 0, fmt.Errorf("metadata: %w", err)
	}
	if member == 0 || cluster == 0 {
		return 0, 0, errors.New("metadata: no member or cluster id")
	}
	return model.MemberID(member), model.ClusterID(cluster), nil
}

// nextRecord returns the first record in b, and the bytes after it. A record begins with a number
// of 8 bytes, in little-endian order. The lower 56 bits of this number are the record's length. If
// the highest bit is set, bits 56 to 58 are the number of padding bytes after the record.
func nextRecord(b []byte) (record, []byte, error) {
	if len(b) < 8 {
		return record{}, nil, errors.New("truncated")
	}
	frame := binary.LittleEndian.Uint64(b)
	b = b[8:]
	size := frame & (1<<56 - 1)
	var pad uint64
	if frame>>63 == 1 {
		pad = frame >> 56 & 7
	}
	switch {
	case size == 0: // etcd allocates space before it writes records
		return record{}, nil, errors.New("not written")
	case size+pad > uint64(len(b)):
		return record{}, nil, fmt.Errorf("length %d exceeds the data", size)
	}
	var r record
	err := eachField(b[:size], func(num protowire.Number, v uint64, data []byte) {
		switch num {
		case 1:
			r.kind = v
		case 2:
			r.crc = uint32(v)
		case 3:
			r.data = data
		}
	})
	return r, b[size+pad:], err
}

// eachField calls f for each field of a protobuf message. For a number, f gets the value v. For
// text or bytes, f gets data.
func eachField(b []byte, f func(num protowire.Number, v uint64, data []byte)) error {
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("invalid protobuf tag: %w", protowire.ParseError(n))
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(num, kind, b); n < 0 {
			return fmt.Errorf("invalid protobuf field: %w", protowire.ParseError(n))
		}
		switch kind {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(b)
			f(num, v, nil)
		case protowire.BytesType:
			data, _ := protowire.ConsumeBytes(b)
			f(num, 0, data)
		}
		b = b[n:]
	}
	return nil
}
