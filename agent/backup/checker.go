package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
)

// ErrDamaged means that a snapshot is incomplete, or has changed since it was made.
var ErrDamaged = errors.New("the snapshot is damaged")

// checker reads a snapshot from r and checks it. The last 32 bytes of a snapshot are the SHA-256 of
// all bytes before them. If this checksum is wrong, Read returns ErrDamaged at the end instead of
// io.EOF.
type checker struct {
	r io.Reader
	// tail contains the last 32 bytes that were read, because they may be the checksum. hash contains
	// all bytes before them.
	hash hash.Hash
	tail []byte
	end  error // the error that all further calls of Read return

	// size and sum are valid after io.EOF. sum is the SHA-256 of the whole file, including the last 32
	// bytes.
	size int64
	sum  string
}

func newChecker(r io.Reader) *checker { return &checker{r: r, hash: sha256.New()} }

// Read implements io.Reader. After an error, each further call returns the same error. This is
// necessary because io.ReadFull ignores an error that arrives together with the last bytes.
func (c *checker) Read(p []byte) (int, error) {
	if c.end != nil {
		return 0, c.end
	}
	n, err := c.r.Read(p)
	c.size += int64(n)
	c.tail = append(c.tail, p[:n]...)
	if old := len(c.tail) - sha256.Size; old > 0 {
		c.hash.Write(c.tail[:old])
		c.tail = append(c.tail[:0], c.tail[old:]...)
	}
	// A caller that uses io.ReadFull would take io.ErrUnexpectedEOF for the regular end.
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = c.finish()
	}
	c.end = err
	return n, err
}

// finish returns io.EOF if the checksum at the end of the snapshot is correct, else ErrDamaged.
func (c *checker) finish() error {
	if !bytes.Equal(c.hash.Sum(nil), c.tail) {
		return fmt.Errorf("%w: the checksum at its end does not match its content (%d bytes)", ErrDamaged, c.size)
	}
	c.hash.Write(c.tail)
	c.sum = hex.EncodeToString(c.hash.Sum(nil))
	return io.EOF
}
