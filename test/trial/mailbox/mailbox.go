// Package mailbox carries the trial's requests to its client in the VPC, through a bucket. So the client
// needs no open port, and also works in a private subnet.
package mailbox

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
)

// Kind says what the client should do.
type Kind string

const (
	// Follow logs in to the nodes at Addresses with Key, and returns the Lines after the first Known ones.
	Follow Kind = "follow"
	// Run runs Script as root on all Nodes at the same time, and returns their Outputs.
	Run Kind = "run"
	// Write gets a certificate from the first of Nodes, and begins to write to Endpoint.
	Write Kind = "write"
	// Check waits for a further acknowledged write, and then reads all of them.
	Check Kind = "check"
)

// Request has the fields that its kind names. A node is the id of an instance.
type Request struct {
	Kind      Kind
	Addresses map[string]string
	Key       []byte
	Known     int
	Nodes     []string
	Script    string
	Endpoint  string
}

// Reply is the result of a request.
type Reply struct {
	Error   string
	Lines   []Line
	Outputs []string
	// Acknowledged counts all writes so far. Stall is the longest wait for one since the last check.
	Acknowledged int
	Stall        time.Duration
	// Lost describes the acknowledged writes that are missing.
	Lost string
}

// Line is a line of a node's journal, or of the client's own log if Node is empty.
type Line struct{ Node, Text string }

const (
	requests, replies = "mailbox/requests/", "mailbox/replies/"

	pollEvery = 500 * time.Millisecond
	// callWithin ends a call to S3 whose connection is dead.
	callWithin = time.Minute
)

// Box is either end of the mailbox.
type Box struct {
	s3     *s3.Client
	bucket string
}

// New sends no request.
func New(cfg aws.Config, bucket string) *Box {
	return &Box{s3.NewFromConfig(cfg, func(o *s3.Options) {
		o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		o.DisableLogOutputChecksumValidationSkipped = true
	}), bucket}
}

// Ask sends a request, and waits for the reply.
func (b *Box) Ask(ctx context.Context, r Request) (reply Reply, err error) {
	id := rand.Text()
	if err := b.put(ctx, requests+id, r); err != nil {
		return reply, err
	}
	err = fleetcheck.Until(ctx, pollEvery, "the client in the VPC", func(ctx context.Context) error {
		err := b.get(ctx, replies+id, &reply)
		if errors.As(err, new(*types.NoSuchKey)) {
			return errors.New("it has not replied")
		}
		return err
	})
	if err != nil {
		return reply, err
	}
	b.delete(ctx, replies+id)
	if reply.Error != "" {
		return reply, errors.New(reply.Error)
	}
	return reply, nil
}

// Serve handles each request once, in its own goroutine, until ctx ends.
func (b *Box) Serve(ctx context.Context, handle func(context.Context, Request) (Reply, error)) {
	taken := map[string]bool{}
	for ; ctx.Err() == nil; time.Sleep(pollEvery) {
		for _, key := range b.list(ctx) {
			if !taken[key] {
				var r Request
				if err := b.get(ctx, key, &r); err != nil {
					log.Print(err)
					continue
				}
				taken[key] = true
				go func() {
					reply, err := handle(ctx, r)
					if err != nil {
						reply.Error = err.Error()
					}
					_ = b.put(ctx, replies+strings.TrimPrefix(key, requests), reply) // fails only when ctx ends
				}()
			}
			b.delete(ctx, key)
		}
	}
}

func (b *Box) list(ctx context.Context) (keys []string) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	out, err := b.s3.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &b.bucket, Prefix: aws.String(requests)})
	if err != nil {
		log.Print(err)
		return nil
	}
	for _, o := range out.Contents {
		keys = append(keys, aws.ToString(o.Key))
	}
	return keys
}

// put repeats the upload until it succeeds.
func (b *Box) put(ctx context.Context, key string, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return fleetcheck.Until(ctx, pollEvery, "an upload to the bucket "+b.bucket, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, callWithin)
		defer cancel()
		_, err := b.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: &b.bucket, Key: &key, Body: bytes.NewReader(data)})
		return err
	})
}

func (b *Box) get(ctx context.Context, key string, value any) error {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	out, err := b.s3.GetObject(ctx, &s3.GetObjectInput{Bucket: &b.bucket, Key: &key})
	if err != nil {
		return fmt.Errorf("read %s: %w", key, err)
	}
	defer out.Body.Close()
	return json.NewDecoder(out.Body).Decode(value)
}

// delete ignores an error, because the object ends with the bucket.
func (b *Box) delete(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	_, _ = b.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &b.bucket, Key: &key})
}
