package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"time"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/smithy-go"

	"github.com/quorumd/quorumd/test/world/s3proc"
)

// responder is an HTTP client that responds itself.
type responder func(w http.ResponseWriter, r *http.Request)

func (f responder) Do(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	f(w, r)
	return w.Result(), nil
}

// scriptedBucket returns a bucket whose requests go to a function instead of the network.
func scriptedBucket(t *testing.T, name string, o Options, env map[string]string, respond responder) *bucket {
	t.Helper()
	t.Setenv("AWS_CONFIG_FILE", "/nonexistent")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "eu-west-1")
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_USE_DUALSTACK_ENDPOINT", "AWS_USE_FIPS_ENDPOINT"} {
		t.Setenv(name, env[name])
	}
	o.Credentials = credentials.NewStaticCredentialsProvider("id", "secret", "")
	s, err := Open(t.Context(), "s3://"+name, o)
	must(t, err)
	withoutPauses(s)
	b := s.files.(*bucket)
	b.http.next = respond
	return b
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("X-Amz-Request-Id", "4442587FB7D0A2F9")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

// acceptUpload responds to each request of an upload, and stores nothing.
func acceptUpload(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Query().Has("uploads"):
		fmt.Fprint(w, "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case r.Method == http.MethodPost:
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Key>file</Key></CompleteMultipartUploadResult>")
	}
}

// zeros returns a reader of n bytes that needs no memory.
func zeros(n int64) io.Reader { return io.LimitReader(endlessZeros{}, n) }

type endlessZeros struct{}

func (endlessZeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

func TestBucketURL(t *testing.T) {
	custom := map[string]string{"AWS_ENDPOINT_URL_S3": "https://s3.example.com", "AWS_USE_FIPS_ENDPOINT": "true"}
	for _, c := range []struct {
		bucket string
		o      Options
		env    map[string]string
		want   string
	}{
		{"backups", Options{}, nil, "backups.s3.eu-west-1.amazonaws.com/file"},
		{"backups", Options{IPv6Only: true}, nil, "backups.s3.dualstack.eu-west-1.amazonaws.com/file"},
		{"etcd.backups", Options{IPv6Only: true}, nil, "s3.dualstack.eu-west-1.amazonaws.com/etcd.backups/file"},
		{"backups", Options{Region: "cn-north-1"}, nil, "backups.s3.cn-north-1.amazonaws.com.cn/file"},
		{"backups", Options{Region: "eusc-de-east-1"}, nil, "backups.s3.eusc-de-east-1.amazonaws.eu/file"},
		{"backups", Options{Region: "us-gov-west-1"}, map[string]string{"AWS_USE_FIPS_ENDPOINT": "true"}, "backups.s3-fips.us-gov-west-1.amazonaws.com/file"},
		{"backups", Options{IPv6Only: true}, custom, "s3.example.com/backups/file"},
		{"backups", Options{VirtualHosts: true}, custom, "backups.s3.example.com/file"},
	} {
		var got string
		b := scriptedBucket(t, c.bucket, c.o, c.env, func(_ http.ResponseWriter, r *http.Request) { got = r.URL.Host + r.URL.Path })
		must(t, b.create(t.Context(), "file", nil))
		if got != c.want {
			t.Errorf("bucket %s with %+v and %v: the URL is %s, want %s", c.bucket, c.o, c.env, got, c.want)
		}
	}
}

// TestBucketInAnotherRegion checks that the store finds the bucket's region once, and sends the
// whole file there.
func TestBucketInAnotherRegion(t *testing.T) {
	var got []string
	b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got = append(got, r.URL.Host+" "+string(body))
		if !strings.Contains(r.Header.Get("Authorization"), "/us-west-2/s3/") {
			w.Header().Set("X-Amz-Bucket-Region", "us-west-2")
			refuse(w, http.StatusMovedPermanently, "PermanentRedirect", "use the specified endpoint")
		}
	})
	must(t, b.create(t.Context(), "file", []byte("a")))
	must(t, b.create(t.Context(), "file", []byte("b")))
	want := []string{"backups.s3.eu-west-1.amazonaws.com a", "backups.s3.us-west-2.amazonaws.com a", "backups.s3.us-west-2.amazonaws.com b"}
	if !slices.Equal(got, want) {
		t.Errorf("the requests are %q, want %q", got, want)
	}
}

// TestProtectedBucket uploads to a bucket that requires a checksum, as Object Lock does, and the
// header for encryption. The server behind the proxy compares each checksum with the data.
func TestProtectedBucket(t *testing.T) {
	server := s3proc.Start(t)
	server.Fail(func(r *http.Request) s3proc.Fault {
		q := r.URL.Query()
		creates := q.Has("uploads") || r.Method == http.MethodPut && !q.Has("partNumber")
		if r.Method == http.MethodPut && r.Header.Get("Content-Md5") == "" || creates != (r.Header.Get("X-Amz-Server-Side-Encryption") == "AES256") {
			return http.StatusForbidden
		}
		return s3proc.None
	})
	s, err := Open(t.Context(), "s3://"+s3proc.Bucket, Options{AES256: true})
	must(t, err)
	save(t, s, snapshotOf(1, 10, partSize+1))
	_, err = s.Claim(t.Context(), 1, []byte("ours"))
	must(t, err)
}

// TestErrorInSuccess checks that the store repeats the completion of an upload if S3 reports an
// error in a response with the status 200.
func TestErrorInSuccess(t *testing.T) {
	completions := 0
	b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
			if completions++; completions == 1 {
				refuse(w, http.StatusOK, "InternalError", "try again")
				return
			}
		}
		acceptUpload(w, r)
	})
	if err := b.write(t.Context(), "file", zeros(partSize+1)); err != nil || completions != 2 {
		t.Errorf("write returned %v after %d completions, want no error after 2", err, completions)
	}
}

func TestWrongClock(t *testing.T) {
	b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, r *http.Request) {
		now := time.Now().Add(20 * time.Minute)
		w.Header().Set("Date", now.UTC().Format(http.TimeFormat))
		if signed, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date")); err != nil || now.Sub(signed) > 15*time.Minute {
			refuse(w, http.StatusForbidden, "RequestTimeTooSkewed", "the difference is too large")
		}
	})
	must(t, b.create(t.Context(), "file", []byte("a")))
}

// TestInvalidResponses checks that a response of another program is neither an empty store nor a
// missing file nor a complete upload.
func TestInvalidResponses(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
	}{
		{http.StatusOK, ""},
		{http.StatusOK, "<html><body>Please log in</body></html>"},
		{http.StatusOK, "<ListBucketResult><Name>backups</Name><IsTruncated>false</IsTruncated>"},
		{http.StatusOK, "<ListBucketResult><Name>backups</Name><IsTruncated>true</IsTruncated></ListBucketResult>"},
		{http.StatusNotFound, ""},
		{http.StatusNotFound, "<Error><Code>NoSuchBucket</Code></Error>"},
	} {
		b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("uploads") || r.URL.Query().Has("partNumber") {
				acceptUpload(w, r)
				return
			}
			w.WriteHeader(c.status)
			fmt.Fprint(w, c.body)
		})
		_, list := b.list(t.Context(), "")
		_, open := b.open(t.Context(), "file")
		for name, err := range map[string]error{"list": list, "open": open, "write": b.write(t.Context(), "file", zeros(partSize))} {
			if err == nil || errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s returned %v after the response %+v, want an error other than a missing file", name, err, c)
			}
		}
	}
}

// TestRefusals checks that an error has AWS's code, message and request id, and blames the role only
// if the role can be the cause.
func TestRefusals(t *testing.T) {
	const denied = "User: etcd is not authorized to perform: "
	for _, c := range []struct{ code, message, permission, advice string }{
		{"AccessDenied", denied + "s3:PutObject on resource: x because no identity-based policy allows the s3:PutObject action", permitPut, "the instance role needs s3:PutObject"},
		{"AccessDenied", denied + "kms:GenerateDataKey on resource: x because no identity-based policy allows the kms:GenerateDataKey action", "kms:GenerateDataKey", "the instance role needs kms:GenerateDataKey"},
		{"AccessDenied", denied + "s3:PutObject on resource: x with an explicit deny in a resource-based policy", "", "if the bucket's policy requires a header for encryption, set backup.aes256 or backup.kms_key"},
		{"AccessDenied", denied + "s3:PutObject on resource: x because no VPC endpoint policy allows the s3:PutObject action", "", ""},
		{"AccessDenied", "Access Denied", permitPut, "check that the instance role and the bucket's policy allow s3:PutObject"},
		{"InvalidAccessKeyId", "The key does not exist", "", ""},
	} {
		b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, c.code, c.message) })
		err := b.create(t.Context(), "file", nil)
		var r *refusal
		var api smithy.APIError
		var request interface{ ServiceRequestID() string }
		if !errors.As(err, &r) || !errors.As(err, &api) || !errors.As(err, &request) {
			t.Fatalf("%s: the error %v does not wrap the SDK's error", c.message, err)
		}
		got := []string{api.ErrorCode(), api.ErrorMessage(), request.ServiceRequestID(), r.Permission(), r.advice}
		if want := []string{c.code, c.message, "4442587FB7D0A2F9", c.permission, c.advice}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestBrokenDownload checks that the store repeats a request if the connection breaks in the body.
func TestBrokenDownload(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Range", "bytes 0-3/4")
		w.Header().Set("Content-Length", "4")
		w.WriteHeader(http.StatusPartialContent)
		fmt.Fprint(w, "data"[:min(4, 2*requests.Add(1))])
	}))
	defer server.Close()
	b := scriptedBucket(t, "backups", Options{}, map[string]string{"AWS_ENDPOINT_URL_S3": server.URL}, nil)
	b.http.next = server.Client()
	r, err := b.open(t.Context(), "file")
	must(t, err)
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, []byte("data")) {
		t.Errorf("read %q, error %v, want \"data\"", got, err)
	}
}

// TestOnlyIMDSv2 checks that a store without shared credentials never asks the metadata service
// without a token.
func TestOnlyIMDSv2(t *testing.T) {
	s3proc.Start(t)
	var tokens, others atomic.Int32
	metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			tokens.Add(1)
		} else {
			others.Add(1)
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer metadata.Close()
	for name, value := range map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.URL, "AWS_EC2_METADATA_DISABLED": "", "AWS_ACCESS_KEY_ID": "",
		"AWS_SECRET_ACCESS_KEY": "", "AWS_PROFILE": "", "AWS_CONFIG_FILE": "/nonexistent", "AWS_SHARED_CREDENTIALS_FILE": "/nonexistent",
		"AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": ""} {
		t.Setenv(name, value)
	}
	s, err := Open(t.Context(), "s3://"+s3proc.Bucket, Options{})
	must(t, err)
	withoutPauses(s)
	if _, err := s.files.list(t.Context(), ""); err == nil || tokens.Load() == 0 || others.Load() != 0 {
		t.Errorf("list returned %v after %d requests for a token and %d other requests, want an error and only requests for a token", err, tokens.Load(), others.Load())
	}
}

// TestUploadMemory checks that an upload allocates one part, and little for each further part.
func TestUploadMemory(t *testing.T) {
	var received int64
	b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			n, _ := io.Copy(io.Discard, r.Body)
			received += n
		}
		acceptUpload(w, r)
	})
	const size = 25 * partSize
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	must(t, b.write(t.Context(), "file", zeros(size)))
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; received != size || used > 2*partSize {
		t.Errorf("the upload sent %d bytes and allocated %d, want %d and at most %d", received, used, size, 2*partSize)
	}
}

// TestSourceBreaks checks that a snapshot whose source ends too early is not stored. io.ReadFull
// reports the regular end of a file with the same error.
func TestSourceBreaks(t *testing.T) {
	for _, size := range []int64{100, partSize + 100} {
		b := scriptedBucket(t, "backups", Options{}, nil, acceptUpload)
		source := io.MultiReader(zeros(size), iotest.ErrReader(fmt.Errorf("read from etcd: %w", io.ErrUnexpectedEOF)))
		if got, err := (&Store{files: b}).Upload(t.Context(), source, Snapshot{Cluster: 1}); !errors.Is(err, ErrDamaged) {
			t.Errorf("Upload of a source that breaks after %d bytes returned %+v and %v, want ErrDamaged", size, got, err)
		}
	}
}

// TestConflictingCreate checks that the store repeats a conditional write that has met another write
// of the same object, as S3's reference demands.
func TestConflictingCreate(t *testing.T) {
	puts := 0
	b := scriptedBucket(t, "backups", Options{}, nil, func(w http.ResponseWriter, _ *http.Request) {
		if puts++; puts == 1 {
			refuse(w, http.StatusConflict, "ConditionalRequestConflict", "A conflicting operation occurred.")
		}
	})
	must(t, b.create(t.Context(), "file", []byte("a")))
}
