package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

// compressedSuffix ends the name of the file with the data of a compressed snapshot.
const compressedSuffix = dataSuffix + ".zst"

// compressor reads from r, and returns the data as one zstd stream. It returns an error of r instead
// of the end of the stream, so that a damaged snapshot is never stored.
type compressor struct {
	r       io.Reader
	chunk   []byte
	encoder *zstd.Encoder // writes to ready
	ready   bytes.Buffer
	end     error // the error that Read returns after the data in ready
	size    int64 // how many bytes Read has returned
}

func newCompressor(r io.Reader) (c *compressor, err error) {
	c = &compressor{r: r, chunk: make([]byte, 128<<10)}
	c.encoder, err = newEncoder(&c.ready)
	return c, err
}

func newEncoder(w io.Writer) (*zstd.Encoder, error) {
	// The agent shares the processors with etcd, so use one goroutine and the fastest level. The default
	// window needs more time and memory, and makes the result less than 1 % smaller.
	return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20))
}

// Read implements io.Reader.
func (c *compressor) Read(p []byte) (int, error) {
	for c.ready.Len() == 0 && c.end == nil {
		c.end = c.compressChunk()
	}
	if c.ready.Len() == 0 {
		return 0, c.end
	}
	n, err := c.ready.Read(p)
	c.size += int64(n)
	return n, err
}

func (c *compressor) compressChunk() error {
	n, end := c.r.Read(c.chunk)
	if _, err := c.encoder.Write(c.chunk[:n]); err != nil {
		return err
	}
	if errors.Is(end, io.EOF) {
		return cmp.Or(c.encoder.Close(), io.EOF)
	}
	return end
}

// decompressor reads a zstd stream from a file of the store. It returns ErrDamaged if the stream is
// invalid, but not if the store has failed.
type decompressor struct {
	*zstd.Decoder
	file *watchedReader
}

func newDecompressor(r io.Reader) (decompressor, error) {
	file := &watchedReader{r: r}
	d, err := zstd.NewReader(file, zstd.WithDecoderConcurrency(2)) // decode the next block while the caller hashes this one
	return decompressor{d, file}, err
}

// Read implements io.Reader.
func (d decompressor) Read(p []byte) (int, error) {
	n, err := d.Decoder.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = cmp.Or(d.file.failed(), fmt.Errorf("%w: zstd: %v", ErrDamaged, err))
	}
	return n, err
}

// watchedReader saves the error of r, unless that is the end of the data.
type watchedReader struct {
	r       io.Reader
	failure atomic.Pointer[error] // the decoder reads in its own goroutine
}

func (w *watchedReader) failed() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *watchedReader) Read(p []byte) (int, error) {
	n, err := w.r.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		w.failure.Store(new(err))
	}
	return n, err
}
