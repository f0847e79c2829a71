package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorumd/quorumd/lifecycle/awssdk"
)

// bucket keeps the files of a Store in S3.
type bucket struct {
	principal    string // what needs the permissions, for advice
	name, prefix string
	// encryption and kmsKey are for new objects. If they are empty, the bucket's default applies.
	encryption types.ServerSideEncryption
	kmsKey     *string
	// s3 must never become an interface value. The linker would keep all operations of S3.
	s3   *s3.Client
	http *wholeResponses
	// region is the region of the bucket. If S3 reports another region, send saves it here.
	region atomic.Pointer[string]
}

const (
	// partSize is the maximum size of one request. S3 allows 10,000 parts, so a snapshot can have up
	// to 80 GB. That is ten times the size that etcd recommends.
	partSize = 8 << 20
	// partTimeout is enough for a part at 1 Mbit/s.
	partTimeout = 70 * time.Second
	// completeFactor extends partTimeout for the request that joins the parts. S3 can need several
	// minutes for it.
	completeFactor = 10
	// maxResponse is the maximum size of a response. The largest responses are parts.
	maxResponse = 2 * partSize
)

func openBucket(ctx context.Context, name, prefix string, o Options) (*bucket, error) {
	sdk, principal, err := loadSDK(ctx, o)
	if err != nil {
		return nil, explainCABundle(err)
	}
	if o.Credentials != nil {
		sdk.Credentials = o.Credentials
	}
	b := &bucket{name: name, principal: principal, prefix: prefix, http: &wholeResponses{next: sdk.HTTPClient, timeout: partTimeout}}
	if b.http.next == nil { // the SDK's configuration has a client only with a custom CA bundle
		b.http.next = awshttp.NewBuildableClient()
	}
	if client, ok := b.http.next.(*awshttp.BuildableClient); ok { // otherwise a reader of the log would connect again and again
		b.http.next = client.WithTransportOptions(func(t *http.Transport) { t.MaxIdleConnsPerHost = maxAhead + 1 })
	}
	switch {
	case o.KMSKey != "":
		b.encryption, b.kmsKey = types.ServerSideEncryptionAwsKms, &o.KMSKey
	case o.AES256:
		b.encryption = types.ServerSideEncryptionAes256
	}
	b.region.Store(&sdk.Region)
	b.s3 = s3.NewFromConfig(sdk, func(s *s3.Options) {
		s.HTTPClient = b.http
		// S3 returns this code if two nodes create the same object at once, and expects a retry.
		s.Retryer = retry.AddWithErrorCodes(s.Retryer, "ConditionalRequestConflict")
		s.UsePathStyle = s.BaseEndpoint != nil && !o.VirtualHosts
		if s.BaseEndpoint != nil {
			s.APIOptions = append(s.APIOptions, forOtherServers)
		}
		// Many other S3 servers reject the SDK's default checksums. Uploads have Content-MD5 instead,
		// and each snapshot has a checksum of its own.
		s.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
		s.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		awssdk.ChooseEndpoint(s.BaseEndpoint, o.IPv6Only, &s.EndpointOptions.UseDualStackEndpoint, &s.EndpointOptions.UseFIPSEndpoint)
	})
	return b, nil
}

// loadSDK returns the SDK's configuration, and what an operator must give missing permissions to.
func loadSDK(ctx context.Context, o Options) (sdk aws.Config, principal string, err error) {
	if o.NoMetadata {
		if sdk, err = awssdk.LoadWithoutMetadata(ctx); err != nil {
			err = fmt.Errorf("load the settings for S3: %w", err)
		}
		return sdk, "the access key", err
	}
	if sdk, err = awssdk.Load(ctx, o.Region, &http.Client{Transport: awssdk.MetadataTransport()}); err != nil {
		err = fmt.Errorf("load AWS configuration (outside EC2, set AWS_REGION): %w", err)
	}
	return sdk, "the instance role", err
}

// key returns the key of a file's object in the bucket.
func (b *bucket) key(name string) string { return strings.TrimPrefix(b.prefix+"/"+name, "/") }

// send makes one call. do is a method of b.s3, and action is the IAM permission that it needs. If
// the bucket is in another region, S3 responds with the name of that region, and send repeats the
// call there.
func send[In, Out any](ctx context.Context, b *bucket, action, key string,
	do func(context.Context, *In, ...func(*s3.Options)) (*Out, error), in *In,
) (*Out, error) {
	for first := true; ; first = false {
		region := *b.region.Load()
		out, err := do(ctx, in, func(o *s3.Options) { o.Region = region })
		if err == nil {
			return out, nil
		}
		if there := bucketRegion(err); first && there != "" && there != region {
			b.region.Store(&there)
			continue
		}
		return nil, fmt.Errorf("s3://%s/%s: %w", b.name, key, explain(action, b.principal, err))
	}
}

// bucketRegion returns the region that an error response of S3 names, or "".
func bucketRegion(err error) string {
	var refused *smithyhttp.ResponseError
	if !errors.As(err, &refused) || refused.Response == nil || refused.Response.Response == nil {
		return ""
	}
	return refused.Response.Header.Get("X-Amz-Bucket-Region")
}

// wholeResponses is an HTTP client that reads each response completely. The SDK then also repeats a
// download whose connection breaks in the middle of the body.
type wholeResponses struct {
	next aws.HTTPClient
	// timeout limits one attempt of a request.
	timeout time.Duration
}

// Do implements the SDK's interface of an HTTP client.
func (c *wholeResponses) Do(r *http.Request) (*http.Response, error) {
	timeout := c.timeout
	if awsmiddleware.GetOperationName(r.Context()) == "CompleteMultipartUpload" {
		timeout *= completeFactor
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	resp, err := c.next.Do(r.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() // ignore the error, because the body was read completely or is not needed
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read response: %w", err)
	case len(body) > maxResponse:
		return nil, fmt.Errorf("the response has more than %d bytes", maxResponse)
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}
