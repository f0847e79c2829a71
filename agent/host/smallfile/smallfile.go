// Package smallfile reads files that must fit into memory, and decodes text as editors save it. A
// path can name the wrong file, such as a snapshot, so each read has a limit.
//
// # Files of other programs
//
// The package also reads the files of other programs, such as the kubelet, containerd and Zincati.
//
// A limit of the size is not enough for them, because the decoders need quadratic time or memory for
// repeated keys and for deep nesting. So each function here checks the shape of a text before it decodes it.
package smallfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf16"
)

// These limits are in bytes. docs/configuration.md lists them.
const (
	// MaxText is the limit for a file that an operator provides.
	MaxText = 1 << 20
	// MaxState is the limit for a file that the agent has saved. Such files have a few KiB.
	MaxState = 16 << 20
)

// TooLargeError means that a file has more than Limit bytes.
type TooLargeError struct {
	Path  string
	Limit int
}

func (e TooLargeError) Error() string {
	return fmt.Sprintf("%s is too large: must have at most %d bytes", e.Path, e.Limit)
}

// Read is like os.ReadFile, but stops with a [TooLargeError] as soon as it has read more than limit
// bytes. It does not rely on the file's size, because a pipe or a device has none.
func Read(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() // ignore the error, because the file was only read
	data, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > limit:
		return nil, TooLargeError{path, limit}
	}
	return data, nil
}

// UTF8 removes a byte order mark, and converts UTF-16, which PowerShell writes. It returns any other
// data unchanged, so the result can still be invalid.
func UTF8(data []byte) []byte {
	const mark = "\ufeff"
	var order binary.ByteOrder
	switch {
	case len(data) < 2 || len(data)%2 != 0:
	// Without a mark, UTF-16 is recognized by a first character from ASCII, which has one zero byte.
	case data[0] == 0xff && data[1] == 0xfe, data[0] != 0 && data[1] == 0:
		order = binary.LittleEndian
	case data[0] == 0xfe && data[1] == 0xff, data[0] == 0 && data[1] != 0:
		order = binary.BigEndian
	}
	if order != nil {
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		data = []byte(string(utf16.Decode(units)))
	}
	return bytes.TrimPrefix(data, []byte(mark))
}

// Text is like [UTF8], and also replaces the line ends of other systems, which systemd and YAML accept.
func Text(data []byte) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(UTF8(data)))
}
