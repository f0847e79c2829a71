package rebuild

import (
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestBriefEvents needs Kubernetes' mark without the rest of an object. One value is larger than all that may wait.
func TestBriefEvents(t *testing.T) {
	ctx := withTimeout(t)
	base := saveSnapshot(ctx, t, client(t, etcdproc.Start(t, []string{"m"}, etcdproc.Options{}).Members()[0]))
	content, err := Describe(ctx, base, true)
	must(t, err)
	const object = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"`
	values := []string{strings.Repeat("a", waitingBytes+1), object + `}}`, object + `,"deletionTimestamp":"2020-01-01T00:00:00Z"}}`, object + `}}`}
	var entries []logentry.Entry
	for i, value := range values {
		data, err := proto.Marshal(&pb.InternalRaftRequest{ID: 1, Put: &pb.PutRequest{Key: []byte("a"), Value: []byte(value)}})
		must(t, err)
		entries = append(entries, logentry.Entry{Index: content.Applied + uint64(i+1), Term: content.Term, Revision: int64(i + 2), Read: time.Now(), Data: data})
	}
	var marked []bool
	_, err = Forward{Base: base, Watch: true, Select: &keychange.Selection{Writes: true, Brief: true}, Changed: func(c Change) {
		v := c.Events[0].After
		if v.Size != int64(len(values[len(marked)])) || v.Sum != "" || v.Object.Kind != "" {
			t.Errorf("got the version %+v, want only its size and its mark", v)
		}
		marked = append(marked, v.Object.IsMarked())
	}}.RunChild(ctx, slices.Values(entries))
	if err != nil || !slices.Equal(marked, []bool{false, false, true, false}) {
		t.Errorf("got the marks %v and the error %v, want only the third", marked, err)
	}
}
