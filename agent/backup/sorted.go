package backup

import (
	"context"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// batch is how many files the caller of storage.sorted expects to visit.
type batch int32

const (
	// few is enough to notice a server that does not sort its lists.
	few batch = 20
	// many is the most that S3 returns for one request.
	many batch = 1000
)

func byName(a, b file) int { return strings.Compare(a.name, b.name) }

// sorted uses no delimiter. With versioning, MinIO and SeaweedFS still list each directory whose files are all
// deleted, so a search through the directories would need a request for each of them.
func (b *bucket) sorted(ctx context.Context, dir, after string, expected batch, visit func(file) bool) error {
	in := &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: aws.String(b.key(dir)), MaxKeys: aws.Int32(int32(expected))}
	if after != "" {
		in.StartAfter = aws.String(b.key(after))
	}
	visitAll := func(files []file) bool {
		return !slices.ContainsFunc(files, func(f file) bool { return f.name > after && !visit(f) })
	}
	var unsorted []file // if the server does not sort, any later page can have the next file
	err := b.pages(ctx, in, func(page []file) bool {
		in.MaxKeys = nil
		if unsorted == nil && slices.IsSortedFunc(page, byName) {
			return visitAll(page)
		}
		unsorted = append(unsorted, page...)
		return true
	})
	if err == nil {
		slices.SortFunc(unsorted, byName)
		visitAll(unsorted)
	}
	return err
}

func (d directory) sorted(ctx context.Context, dir, after string, _ batch, visit func(file) bool) error {
	_, err := d.descend(ctx, dir, after, visit)
	return err
}

// descend reads a directory only when it reaches it.
func (d directory) descend(ctx context.Context, dir, after string, visit func(file) bool) (more bool, err error) {
	all, err := d.childrenIf(ctx, dir, func(name string) bool { return name > after || strings.HasPrefix(after, name) })
	slices.SortFunc(all, byName)
	for _, f := range all {
		isDir := strings.HasSuffix(f.name, "/")
		switch more = true; {
		case isDir && (f.name > after || strings.HasPrefix(after, f.name)):
			more, err = d.descend(ctx, f.name, after, visit)
		case f.name > after:
			more = visit(f)
		}
		if !more {
			return false, err
		}
	}
	return err == nil, err
}
