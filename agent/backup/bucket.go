package backup

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// The IAM permissions that a store in S3 needs. permitAbort is needed only to remove the parts of a
// failed upload. A lifecycle rule of the bucket can also remove them. Only [Store.Prune] needs
// permitDelete.
const (
	permitPut    = "s3:PutObject"
	permitGet    = "s3:GetObject"
	permitList   = "s3:ListBucket"
	permitAbort  = "s3:AbortMultipartUpload"
	permitDelete = "s3:DeleteObject"
)

func (b *bucket) list(ctx context.Context, prefix string) ([]file, error) {
	return b.listUpTo(ctx, prefix, nil)
}

func (b *bucket) children(ctx context.Context, dir string) ([]file, error) {
	return b.listUpTo(ctx, dir, aws.String("/"))
}

func (b *bucket) listUpTo(ctx context.Context, prefix string, delimiter *string) ([]file, error) {
	var pages [][]file
	err := b.pages(ctx, &s3.ListObjectsV2Input{Bucket: &b.name, Prefix: aws.String(b.key(prefix)), Delimiter: delimiter}, func(page []file) bool {
		pages = append(pages, page)
		return true
	})
	if err != nil {
		return nil, err
	}
	out := slices.Concat(pages...)
	slices.SortFunc(out, byName)
	return out, nil
}

// pages calls visit for each page of a list, until visit returns false.
func (b *bucket) pages(ctx context.Context, in *s3.ListObjectsV2Input, visit func([]file) bool) error {
	for {
		page, err := send(ctx, b, permitList, *in.Prefix, b.s3.ListObjectsV2, in)
		if err != nil {
			return err
		}
		// The SDK reads an empty body or a proxy's HTML page as an empty list. The agents would then
		// conclude that no backup exists.
		if page.Name == nil && page.IsTruncated == nil {
			return fmt.Errorf("s3://%s: invalid list: the response is not a list of objects", b.name)
		}
		files := make([]file, 0, len(page.Contents))
		for _, o := range page.Contents {
			files = append(files, file{name: strings.Clone(strings.TrimPrefix(aws.ToString(o.Key), b.key(""))), changed: aws.ToTime(o.LastModified), size: aws.ToInt64(o.Size),
				archived: o.StorageClass == types.ObjectStorageClassGlacier || o.StorageClass == types.ObjectStorageClassDeepArchive})
		}
		for _, dir := range page.CommonPrefixes {
			files = append(files, file{name: strings.TrimPrefix(aws.ToString(dir.Prefix), b.key(""))})
		}
		if !visit(files) || !aws.ToBool(page.IsTruncated) {
			return nil
		}
		if next := aws.ToString(page.NextContinuationToken); next == "" || next == aws.ToString(in.ContinuationToken) {
			return fmt.Errorf("s3://%s: invalid list: S3 reports more objects, but no new continuation token", b.name)
		}
		in.ContinuationToken, in.StartAfter = page.NextContinuationToken, nil
	}
}

// open already reads the first part of the object, so that it returns an error if the object does
// not exist.
func (b *bucket) open(ctx context.Context, name string) (io.ReadCloser, error) {
	o := &object{ctx: ctx, bucket: b, key: b.key(name), size: 1}
	if err := o.nextPart(); err != nil {
		return nil, err
	}
	return io.NopCloser(o), nil
}

// object reads an object in parts. If a connection fails, only one part must be read again.
type object struct {
	ctx    context.Context
	bucket *bucket
	key    string
	part   bytes.Buffer // the bytes of the current part that Read has not returned yet
	at     int64        // where the next part begins
	size   int64        // size of the whole object
}

func (o *object) Read(p []byte) (int, error) {
	if o.part.Len() == 0 {
		if o.at >= o.size {
			return 0, io.EOF
		}
		if err := o.nextPart(); err != nil {
			return 0, err
		}
	}
	return o.part.Read(p)
}

func (o *object) nextPart() error {
	b := o.bucket
	out, err := send(o.ctx, b, permitGet, o.key, b.s3.GetObject,
		&s3.GetObjectInput{Bucket: &b.name, Key: &o.key, Range: aws.String(fmt.Sprintf("bytes=%d-%d", o.at, o.at+partSize-1))})
	if refused := new(refusal); errors.As(err, &refused) && refused.code == "InvalidRange" && o.at == 0 {
		o.size = 0 // an empty object has no first byte
		return nil
	}
	if err != nil {
		return err
	}
	defer out.Body.Close() // ignore the error, because the body is in memory
	n, err := o.part.ReadFrom(out.Body)
	if err != nil {
		return fmt.Errorf("s3://%s/%s: %w", b.name, o.key, err)
	}
	of := aws.ToString(out.ContentRange) // "bytes 0-99/1234"
	var first, last int64
	if _, err := fmt.Sscanf(of, "bytes %d-%d/%d", &first, &last, &o.size); err != nil || first != o.at || last-first+1 != n {
		o.part.Reset()
		return fmt.Errorf("s3://%s/%s: invalid response: %d bytes with Content-Range %q", b.name, o.key, n, of)
	}
	o.at = last + 1
	return nil
}

// write stores a small file with one request, and a large one in parts. S3 shows the object only
// after the upload of all parts is completed.
func (b *bucket) write(ctx context.Context, name string, r io.Reader) error {
	if whole, ok := r.(*bytes.Buffer); ok && whole.Len() <= partSize {
		return b.put(ctx, b.key(name), whole.Bytes(), nil)
	}
	// Most files are small descriptions, so allocate a whole part only if the file needs it.
	part := make([]byte, 64<<10)
	n, err := io.ReadFull(r, part)
	if err == nil {
		r, part = io.MultiReader(bytes.NewReader(part), r), make([]byte, partSize)
		n, err = io.ReadFull(r, part)
	}
	switch {
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return b.put(ctx, b.key(name), part[:n], nil)
	case err != nil:
		return err
	}
	return b.writeParts(ctx, b.key(name), part, r)
}

func (b *bucket) create(ctx context.Context, name string, data []byte) error {
	err := b.put(ctx, b.key(name), data, aws.String("*"))
	if response := new(smithyhttp.ResponseError); errors.As(err, &response) && response.HTTPStatusCode() == http.StatusNotImplemented {
		return fmt.Errorf("%w: %w", ErrUnconditional, err)
	}
	return err
}

// remove names no version. A bucket with versioning or Object Lock then only hides the object, and
// keeps its data until a rule of the bucket deletes the old version.
func (b *bucket) remove(ctx context.Context, name string) error {
	key := b.key(name)
	_, err := send(ctx, b, permitDelete, key, b.s3.DeleteObject, &s3.DeleteObjectInput{Bucket: &b.name, Key: &key})
	if errors.Is(err, fs.ErrNotExist) { // S3 itself reports success, but some other servers do not
		return nil
	}
	return err
}

// put stores an object with one request. ifNoneMatch is the header If-None-Match, or nil.
func (b *bucket) put(ctx context.Context, key string, data []byte, ifNoneMatch *string) error {
	_, err := send(ctx, b, permitPut, key, func(ctx context.Context, in *s3.PutObjectInput, o ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
		in.Body = bytes.NewReader(data) // send can repeat the call in another region
		return b.s3.PutObject(ctx, in, o...)
	}, &s3.PutObjectInput{Bucket: &b.name, Key: &key, ContentMD5: contentMD5(data), IfNoneMatch: ifNoneMatch,
		ServerSideEncryption: b.encryption, SSEKMSKeyId: b.kmsKey})
	return err
}

// writeParts uploads a file in several parts. The parameter part contains the first part, and r the
// rest of the file. writeParts reads each further part into the same buffer.
func (b *bucket) writeParts(ctx context.Context, key string, part []byte, r io.Reader) (err error) {
	upload, err := send(ctx, b, permitPut, key, b.s3.CreateMultipartUpload,
		&s3.CreateMultipartUploadInput{Bucket: &b.name, Key: &key, ServerSideEncryption: b.encryption, SSEKMSKeyId: b.kmsKey})
	if err != nil {
		return err
	}
	if aws.ToString(upload.UploadId) == "" {
		return fmt.Errorf("s3://%s/%s: invalid response: the new upload has no id", b.name, key)
	}
	defer func() {
		if err != nil {
			b.abort(ctx, key, upload.UploadId)
		}
	}()
	var parts []types.CompletedPart
	for n := len(part); n > 0; {
		number := aws.Int32(int32(len(parts) + 1))
		out, err := send(ctx, b, permitPut, key, b.s3.UploadPart, &s3.UploadPartInput{Bucket: &b.name, Key: &key, UploadId: upload.UploadId,
			PartNumber: number, Body: bytes.NewReader(part[:n]), ContentMD5: contentMD5(part[:n])})
		if err != nil {
			return err
		}
		parts = append(parts, types.CompletedPart{PartNumber: number, ETag: out.ETag})
		n, err = io.ReadFull(r, part)
		if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return err
		}
	}
	done, err := send(ctx, b, permitPut, key, b.s3.CompleteMultipartUpload, &s3.CompleteMultipartUploadInput{Bucket: &b.name, Key: &key,
		UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts}})
	if err == nil && done.Key == nil && done.ETag == nil {
		err = fmt.Errorf("s3://%s/%s: invalid response: S3 has not confirmed that the upload is complete", b.name, key)
	}
	return err
}

// abort removes the parts of a failed upload. S3 does not show these parts in the list of objects,
// but charges for them.
func (b *bucket) abort(ctx context.Context, key string, upload *string) {
	// Use a new timeout, because ctx may have expired during the upload.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	_, _ = send(ctx, b, permitAbort, key, b.s3.AbortMultipartUpload, &s3.AbortMultipartUploadInput{Bucket: &b.name, Key: &key, UploadId: upload})
}

// contentMD5 returns the header Content-MD5. A bucket with Object Lock requires a checksum for each
// upload, and this is the only checksum that all S3 servers know.
func contentMD5(data []byte) *string {
	sum := md5.Sum(data)
	return aws.String(base64.StdEncoding.EncodeToString(sum[:]))
}
