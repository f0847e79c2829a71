//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// objects makes keys and values like those of Kubernetes: mostly the same field names, with ids,
// times and addresses that differ, and some secrets that cannot be compressed.
type objects struct {
	*rand.Rand
	bytes *rand.ChaCha8
}

func newObjects(seed uint64) objects {
	var key [32]byte
	copy(key[:], fmt.Sprint(seed))
	source := rand.NewChaCha8(key)
	return objects{rand.New(source), source}
}

func (o objects) random(n int) []byte {
	b := make([]byte, n)
	_, _ = o.bytes.Read(b) // Read never fails
	return b
}

func (o objects) time() string {
	return time.Unix(1_750_000_000+o.Int64N(3_000_000), 0).UTC().Format(time.RFC3339)
}

// next returns a pod, an event or a secret.
func (o objects) next() (key, value string) {
	namespace, app := fmt.Sprint("team-", o.IntN(40)), o.IntN(500)
	name := fmt.Sprintf("app-%d-%x", app, o.random(6))
	metadata := fmt.Sprintf(`"metadata":{"name":%q,"namespace":%q,"uid":"%x","creationTimestamp":%q,"labels":{"app.kubernetes.io/name":"app-%d"}}`,
		name, namespace, o.random(16), o.time(), app)
	kind, rest := "pods", ""
	switch n := o.IntN(100); {
	case n < 5:
		kind, rest = "secrets", fmt.Sprintf(`"type":"Opaque","data":{"key":%q}`, base64.StdEncoding.EncodeToString(o.random(500+o.IntN(4000))))
	case n < 35:
		kind, rest = "events", fmt.Sprintf(`"involvedObject":{"kind":"Pod","uid":"%x"},"reason":"Pulled","message":"Pulled the image of app-%d in %d ms","count":%d,"lastTimestamp":%q`,
			o.random(16), app, o.IntN(9000), o.IntN(50), o.time())
	default:
		rest = o.pod(app)
	}
	return "/registry/" + kind + "/" + namespace + "/" + name, fmt.Sprintf(`{"apiVersion":"v1",%s,%s}`, metadata, rest)
}

func (o objects) pod(app int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `"spec":{"nodeName":"ip-10-0-%d-%d.ec2.internal","restartPolicy":"Always","dnsPolicy":"ClusterFirst","containers":[`, o.IntN(4), o.IntN(250))
	for c := range 1 + app%3 {
		fmt.Fprintf(&b, `{"name":"c%d","image":"registry.example.com/app-%d:1.%d","containerID":"containerd://%x","resources":{"requests":{"cpu":"%dm","memory":"%dMi"}},"env":[`,
			c, app, app%17, o.random(32), 50*(1+app%9), 64*(1+app%7))
		for e := range 5 + app%15 {
			fmt.Fprintf(&b, `{"name":"SETTING_%d","value":"http://service-%d.svc.cluster.local:%d","managed":{".":{},"f:name":{},"f:value":{}}},`, e, (app*e)%500, 8000+e)
		}
		b.WriteString(`{}],"terminationMessagePath":"/dev/termination-log","imagePullPolicy":"IfNotPresent"},`)
	}
	fmt.Fprintf(&b, `{}]},"status":{"phase":"Running","podIP":"10.1.%d.%d","conditions":[`, o.IntN(250), o.IntN(250))
	for _, condition := range []string{"Initialized", "Ready", "ContainersReady", "PodScheduled"} {
		fmt.Fprintf(&b, `{"type":%q,"status":"True","lastProbeTime":null,"lastTransitionTime":%q},`, condition, o.time())
	}
	return b.String() + "{}]}"
}

// objectsPerWrite is below etcd's limit for the operations in one transaction.
const objectsPerWrite = 100

// batches counts the writes of fillObjects, so that each one has other objects.
var batches atomic.Uint64

// fillObjects writes objects until the database has at least this size.
func (b *bench) fillObjects(ctx context.Context, f *processhosts.Fleet, bytes int64) error {
	b.say("filling the database to %s", sizeName(bytes))
	endpoint := f.Endpoints()[0]
	client, err := f.Client(endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	g, ctx := errgroup.WithContext(ctx)
	for range 2 {
		g.Go(func() error {
			for {
				if s, err := client.Status(ctx, endpoint); err != nil || s.DbSize >= bytes {
					return err
				}
				o, puts := newObjects(batches.Add(1)), make([]clientv3.Op, objectsPerWrite)
				for i := range puts {
					puts[i] = clientv3.OpPut(o.next())
				}
				// Repeat a write that times out because the machine is busy.
				if err := fleetcheck.Until(ctx, time.Second, "a write", func(ctx context.Context) error {
					_, err := client.Txn(ctx).Then(puts...).Commit()
					return err
				}); err != nil {
					return err
				}
			}
		})
	}
	return g.Wait()
}

// scaled returns a size of a database, multiplied by the flag --scale.
func (b *bench) scaled(bytes float64) int64 { return int64(bytes * b.scale) }

func sizeName(bytes int64) string {
	if bytes >= 1e9 {
		return fmt.Sprintf("%g GB", float64(bytes)/1e9)
	}
	return fmt.Sprintf("%g MB", float64(bytes)/1e6)
}
