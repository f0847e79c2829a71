// Command client is the part of the trial that runs in the VPC, on an instance outside the group. It writes to etcd,
// and remembers each acknowledged write. It also runs commands on the nodes, and keeps their journals.
//
//	client REGION BUCKET
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/quorumd/quorumd/test/trial/mailbox"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: client REGION BUCKET")
	}
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx, config.WithRegion(os.Args[1]))
	if err != nil {
		log.Fatal(err)
	}
	all, app := &nodes{followed: map[string]*node{}}, &application{}
	log.SetOutput(io.MultiWriter(os.Stderr, &all.lines))
	log.Print("the client of the trial runs")
	mailbox.New(cfg, os.Args[2]).Serve(ctx, func(ctx context.Context, r mailbox.Request) (reply mailbox.Reply, err error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		switch r.Kind {
		case mailbox.Follow:
			reply.Lines, err = all.lines.after(r.Known), all.follow(r.Addresses, r.Key)
		case mailbox.Run:
			reply.Outputs, err = all.run(ctx, r.Nodes, r.Script)
		case mailbox.Write:
			err = app.start(ctx, all, r.Nodes[0], r.Endpoint)
		case mailbox.Check:
			reply, err = app.check(ctx)
		default:
			err = fmt.Errorf("unknown request %q", r.Kind)
		}
		return reply, err
	})
}
