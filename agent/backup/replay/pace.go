package replay

import (
	"context"
	"io"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/host/sleep"
)

// pacedWriter limits one transfer to the rate of a [Replayer].
type pacedWriter struct {
	w    io.Writer
	wait func(bytes int) error
}

func (p Replayer) paced(ctx context.Context, w io.Writer) pacedWriter {
	began, moved := time.Now(), int64(0)
	return pacedWriter{w, func(bytes int) error {
		moved += int64(bytes)
		return sleep.Pace(ctx, began, moved, p.Rate)
	}}
}

func (p pacedWriter) Write(data []byte) (int, error) {
	if err := p.wait(len(data)); err != nil {
		return 0, err
	}
	return p.w.Write(data)
}

// entryCost is added to the size of each entry, because a small one costs far more time than its bytes.
const entryCost = 1 << 10

func (p Replayer) pacedEntries(ctx context.Context, visit func(logentry.Entry) bool) func(logentry.Entry) bool {
	if p.Rate == 0 {
		return visit
	}
	wait := p.paced(ctx, nil).wait
	return func(e logentry.Entry) bool { return wait(len(e.Data)+entryCost) == nil && visit(e) }
}
