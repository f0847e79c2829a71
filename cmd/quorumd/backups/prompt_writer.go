package backups

import (
	"bufio"
	"io"
	"sync"
	"time"
)

// promptDelay is too short for a reader to notice.
const promptDelay = 50 * time.Millisecond

// promptWriter collects many rows for one system call, but holds none back while the next one takes long.
type promptWriter struct {
	mu  sync.Mutex
	out *bufio.Writer
	due bool // whether a timer will flush
}

func newPromptWriter(out io.Writer) *promptWriter {
	return &promptWriter{out: bufio.NewWriterSize(out, 64<<10)}
}

func (w *promptWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.due && len(p) > 0 {
		w.due = true
		time.AfterFunc(promptDelay, func() { _ = w.Flush() }) // the next call returns the error
	}
	return w.out.Write(p)
}

// Flush writes all that waits.
func (w *promptWriter) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.due = false
	return w.out.Flush()
}

// Err returns the error of any earlier write.
func (w *promptWriter) Err() error {
	_, err := w.Write(nil)
	return err
}
