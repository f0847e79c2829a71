package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/quorumd/quorumd/test/world/s3proc"
)

// inS3 returns a store in a real S3 server. The store repeats failed requests without a pause.
func inS3(t *testing.T) (*Store, *s3proc.Server) {
	server := s3proc.Start(t)
	s, err := Open(t.Context(), "s3://"+s3proc.Bucket+"/etcd/prod", Options{})
	must(t, err)
	withoutPauses(s)
	return s, server
}

// withoutPauses makes a store in S3 repeat failed requests at once.
func withoutPauses(s *Store) {
	b := s.files.(*bucket)
	b.s3 = s3.New(b.s3.Options(), func(o *s3.Options) { o.Retryer = retry.AddWithMaxBackoffDelay(o.Retryer, time.Millisecond) })
}

func TestS3(t *testing.T) {
	s, _ := inS3(t)
	testStore(t, s)
}

// TestS3Faults checks which error List returns for each fault of S3. List must repeat a request
// after a fault that can be temporary, but not if a permission is missing.
func TestS3Faults(t *testing.T) {
	s, server := inS3(t)
	saved := save(t, s, snapshotOf(1, 10, 100))
	for name, c := range map[string]struct {
		fault    s3proc.Fault
		requests int32 // minimum number of requests
		want     string
	}{
		"forbidden":   {http.StatusForbidden, 1, "AccessDenied: injected 403 (check that the instance role and the bucket's policy allow s3:ListBucket)"},
		"fails":       {http.StatusInternalServerError, 3, "InternalError: injected 500"},
		"no response": {s3proc.Lost, 3, "EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			server.Fail(func(*http.Request) s3proc.Fault { requests.Add(1); return c.fault })
			_, err := s.List(t.Context(), saved.Cluster, 1)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("List returned %v, want an error with %q", err, c.want)
			}
			// The HTTP client itself repeats a request if an old connection breaks.
			if n := requests.Load(); n < c.requests || n > c.requests+1 {
				t.Errorf("List sent %d requests, want %d", n, c.requests)
			}
		})
	}
	t.Run("timeout", func(t *testing.T) {
		server.Fail(func(*http.Request) s3proc.Fault { return s3proc.Silent })
		s.files.(*bucket).http.timeout = 50 * time.Millisecond
		defer func() { s.files.(*bucket).http.timeout = partTimeout }()
		if _, err := s.List(t.Context(), saved.Cluster, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("List from a server that does not respond returned %v, want a timeout", err)
		}
	})
	t.Run("only the first request fails", func(t *testing.T) {
		var requests atomic.Int32
		server.Fail(func(*http.Request) s3proc.Fault {
			if requests.Add(1) == 1 {
				return http.StatusInternalServerError
			}
			return s3proc.None
		})
		list, err := s.List(t.Context(), saved.Cluster, 1)
		must(t, err)
		if len(list) != 1 {
			t.Errorf("List returned %v after a single fault, want one snapshot", list)
		}
	})
}

// TestClaimFaults checks that Claim returns the stored successor, even if S3 refuses its write or
// the response is lost.
func TestClaimFaults(t *testing.T) {
	s, server := inS3(t)
	for i, c := range []struct {
		fault s3proc.Fault // fault of the request that stores the successor
		other bool         // another node stores the successor "theirs" just before this request
		want  string       // the stored successor; empty if Claim must return an error
	}{
		{s3proc.None, false, "ours"},
		{s3proc.Lost, false, "ours"},
		{http.StatusConflict, false, ""},
		{http.StatusConflict, true, "theirs"},
		{http.StatusPreconditionFailed, true, "theirs"},
		{http.StatusForbidden, false, ""},
		{http.StatusInternalServerError, false, ""},
	} {
		old := snapshotOf(uint64(i+1), 1, 1).about.Cluster
		server.Fail(func(r *http.Request) s3proc.Fault {
			if r.Header.Get("If-None-Match") == "" {
				return s3proc.None
			}
			if c.other {
				if err := s.files.write(t.Context(), successorDir+old.String(), strings.NewReader("theirs")); err != nil {
					t.Error(err)
				}
			}
			return c.fault
		})
		got, err := s.Claim(t.Context(), old, []byte("ours"))
		if string(got) != c.want {
			t.Errorf("Claim returned %q, want %q (%+v)", got, c.want, c)
		}
		if fails := c.want == ""; fails != (err != nil) {
			t.Errorf("Claim returned an error: %t, want %t (%+v)", err != nil, fails, c)
		}
		// After the fault, a second Claim must return the stored successor. If none is stored, it
		// must store and return "ours".
		server.Fail(func(*http.Request) s3proc.Fault { return s3proc.None })
		if c.want == "" {
			c.want = "ours"
		}
		got, err = s.Claim(t.Context(), old, []byte("ours"))
		must(t, err)
		if string(got) != c.want {
			t.Errorf("the second Claim returned %q, want %q (%+v)", got, c.want, c)
		}
	}
}

// TestFailedUpload checks that no object remains if one part of an upload fails.
func TestFailedUpload(t *testing.T) {
	s, server := inS3(t)
	data := snapshotOf(1, 10, 2*partSize)
	var aborted atomic.Bool
	server.Fail(func(r *http.Request) s3proc.Fault {
		if r.Method == http.MethodDelete {
			aborted.Store(true)
		}
		if r.URL.Query().Get("partNumber") == "2" {
			return http.StatusForbidden
		}
		return s3proc.None
	})
	if _, err := s.Upload(t.Context(), bytes.NewReader(data.file), data.about); err == nil {
		t.Error("the server refused a part of the upload, but Upload returned no error")
	}
	if !aborted.Load() {
		t.Error("Upload failed, but did not remove the parts that it had sent")
	}
	server.Fail(func(*http.Request) s3proc.Fault { return s3proc.None })
	cut := io.MultiReader(bytes.NewReader(data.file[:partSize+1]), &failing{})
	if _, err := s.Upload(t.Context(), cut, data.about); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Upload returned %v, want the error of the reader", err)
	}
	left, err := s.files.list(t.Context(), "")
	must(t, err)
	if len(left) != 0 {
		t.Errorf("after two failed uploads, the store contains the files %v, want none", left)
	}
}

// failing is a reader whose source has failed.
type failing struct{}

func (*failing) Read([]byte) (int, error) { return 0, fs.ErrClosed }
