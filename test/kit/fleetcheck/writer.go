package fleetcheck

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/kit/result"
)

// WriterConfig configures a Writer.
type WriterConfig struct {
	// Endpoints returns the client URLs of the machines that run now. The writer waits until it
	// returns at least one URL.
	Endpoints func() []string
	// Client returns a client of etcd.
	Client func(endpoints ...string) (*clientv3.Client, error)

	Prefix  string        // prefix of all keys; default "writer/"
	Pause   time.Duration // pause between two writes; default 100 ms; negative for no pause
	Timeout time.Duration // timeout of one write; default 2 s
}

func (c *WriterConfig) setDefaults() {
	if c.Prefix == "" {
		c.Prefix = "writer/"
	}
	if c.Pause == 0 {
		c.Pause = 100 * time.Millisecond
	}
	if c.Timeout <= 0 {
		c.Timeout = 2 * time.Second
	}
}

// Writer is an application that uses the cluster. It writes one key after another, and keeps a list
// of the writes that etcd has acknowledged. It does not repeat a write whose outcome is unknown.
type Writer struct {
	cfg    WriterConfig
	cancel context.CancelFunc
	done   chan struct{}

	mu     sync.Mutex
	acked  map[string]int64 // revision of each key, from the acknowledgement
	failed int              // number of writes that got an error or no response
	times  []time.Time      // times of the acknowledgements, the oldest first
	ended  time.Time        // when the writer stopped; zero while it runs
}

// StartWriter starts a Writer. The caller must call Stop.
func StartWriter(cfg WriterConfig) *Writer {
	cfg.setDefaults()
	ctx, cancel := context.WithCancel(context.Background())
	w := &Writer{cfg: cfg, cancel: cancel, done: make(chan struct{}), acked: map[string]int64{}}
	go w.run(ctx)
	return w
}

// Stop stops the writer and waits until the last write has ended.
func (w *Writer) Stop() {
	w.cancel()
	<-w.done
}

// Acked returns the number of acknowledged writes so far.
func (w *Writer) Acked() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// Times returns the times of all acknowledgements so far, the oldest first.
func (w *Writer) Times() []time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.times)
}

// Failed returns the number of writes that failed so far.
func (w *Writer) Failed() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// AckedKey returns the key of any acknowledged write, or "" if no write is acknowledged yet.
func (w *Writer) AckedKey() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range w.acked {
		return key
	}
	return ""
}

// Stall returns the longest wait for a successful write in the given period. The pause between two
// writes does not count. A wait counts completely, even if it began before the period or ended
// after the period. Without an acknowledged write, Stall returns 0.
func (w *Writer) Stall(from, to time.Time) time.Duration {
	longest, _ := w.stall(from, to)
	return longest
}

// CheckStall returns a lapse if the writer has waited for longer than limit since a time.
func (w *Writer) CheckStall(since time.Time, limit time.Duration) error {
	if longest, began := w.stall(since, time.Now()); longest > limit {
		return result.During(began, began.Add(longest), fmt.Errorf("no write was acknowledged for %s, want at most %s", longest, limit))
	}
	return nil
}

// stall is like Stall, and also returns when that wait began.
func (w *Writer) stall(from, to time.Time) (longest time.Duration, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	end := w.ended
	if end.IsZero() {
		end = time.Now()
	}
	first, _ := slices.BinarySearchFunc(w.times, from, time.Time.Compare)
	for i := max(first-1, 0); i < len(w.times) && w.times[i].Before(to); i++ {
		next := end
		if i+1 < len(w.times) {
			next = w.times[i+1]
		}
		if waited := next.Sub(w.times[i]) - max(w.cfg.Pause, 0); next.After(from) && waited > longest {
			longest, began = waited, w.times[i]
		}
	}
	return longest, began
}

// LongestStall returns the longest wait since the writer started.
func (w *Writer) LongestStall() time.Duration { return w.Stall(time.Time{}, time.Now()) }

func (w *Writer) run(ctx context.Context) {
	defer close(w.done)
	defer func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.ended = time.Now()
	}()
	var client *clientv3.Client
	defer func() {
		if client != nil {
			client.Close()
		}
	}()
	for n := 0; pause(ctx, w.cfg.Pause); n++ {
		endpoints := w.cfg.Endpoints()
		if client == nil {
			if len(endpoints) == 0 && pause(ctx, 10*time.Millisecond) {
				continue // there is no machine yet
			}
			var err error
			if client, err = w.cfg.Client(endpoints...); err != nil {
				continue
			}
		}
		key := fmt.Sprintf("%s%08d", w.cfg.Prefix, n)
		if err := w.write(ctx, client, key); err != nil {
			client.SetEndpoints(w.cfg.Endpoints()...) // the running machines can have changed
			pause(ctx, time.Millisecond)              // etcd may refuse each write immediately, so wait before the next one
		}
	}
}

// pause waits for d. It returns false if ctx has ended.
func pause(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		t := time.NewTimer(d)
		defer t.Stop()
		select {
		case <-t.C:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

func (w *Writer) write(ctx context.Context, client *clientv3.Client, key string) error {
	ctx, cancel := context.WithTimeout(ctx, w.cfg.Timeout)
	defer cancel()
	resp, err := client.Put(ctx, key, "value of "+key)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.failed++
		return err
	}
	w.times = append(w.times, time.Now())
	w.acked[key] = resp.Header.Revision
	return nil
}

// LostError lists acknowledged writes that are missing or changed.
type LostError struct{ Writes []string }

func (e *LostError) Error() string {
	some := e.Writes[:min(len(e.Writes), 5)]
	return fmt.Sprintf("%d acknowledged writes are lost or changed, among them %s", len(e.Writes), strings.Join(some, ", "))
}

// Check reads all writes that were acknowledged before the call. If some of these writes are
// missing or changed, Check returns a *LostError. Any other error means that the read has failed,
// so it is unknown whether writes are lost.
func (w *Writer) Check(ctx context.Context, client *clientv3.Client) error {
	w.mu.Lock()
	want := make(map[string]int64, len(w.acked))
	for key, rev := range w.acked {
		want[key] = rev
	}
	w.mu.Unlock()

	resp, err := client.Get(ctx, w.cfg.Prefix, clientv3.WithPrefix())
	if err != nil {
		return result.As(result.NotJudged, fmt.Errorf("read the acknowledged writes: %w", err))
	}
	for _, kv := range resp.Kvs {
		key := string(kv.Key)
		if rev, ok := want[key]; ok && kv.ModRevision == rev && string(kv.Value) == "value of "+key {
			delete(want, key)
		}
	}
	if len(want) == 0 {
		return nil
	}
	lost := &LostError{}
	for key, rev := range want {
		lost.Writes = append(lost.Writes, fmt.Sprintf("%s at revision %d", key, rev))
	}
	slices.Sort(lost.Writes)
	return lost
}
