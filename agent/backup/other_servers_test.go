package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

func TestLikeGoogle(t *testing.T) {
	s, server := inS3(t)
	server.Fail(s3proc.LikeGoogle)
	testStore(t, s)
}

func TestEmergencyWrites(t *testing.T) {
	s, server := inS3(t)
	must(t, s.TryEmergencyWrites(t.Context(), 1))
	if all, err := s.files.list(t.Context(), ""); len(all) > 0 || err != nil {
		t.Errorf("before the cluster has a record: got the files %v, error %v; want none", all, err)
	}
	must(t, s.Record(t.Context(), model.Successor{Cluster: 1, Group: "arn"}, "name", logBegan))
	deny := func(dir string) func(*http.Request) s3proc.Fault {
		return func(r *http.Request) s3proc.Fault {
			if r.Method == http.MethodPut && strings.Contains(r.URL.Path, dir) {
				return http.StatusForbidden
			}
			return s3proc.None
		}
	}
	for want, fault := range map[string]func(*http.Request) s3proc.Fault{
		"<nil>":               deny("nothing"),
		"501":                 s3proc.RefuseConditions,
		"although the file":   s3proc.IgnoreConditions,
		"replaces a lost one": deny(successorDir),
		"a new cluster":       deny(clusterDir),
		"the last data":       deny(finalDir),
	} {
		server.Fail(fault)
		if err := s.TryEmergencyWrites(t.Context(), 1); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
	server.Heal()
	must(t, s.TryEmergencyWrites(t.Context(), 1))
	if h, err := s.History(t.Context()); len(h) != 1 || h[1].Damaged != "" || err != nil {
		t.Errorf("got the clusters %+v, error %v; want only the recorded one", h, err)
	}
}

// noLinks is a directory on a file system without hard links.
type noLinks struct{ storage }

func (noLinks) create(context.Context, string, []byte) error { return ErrNoLinks }

func TestEmergencyWritesInDirectory(t *testing.T) {
	s, _ := emptyStore(t)
	must(t, s.Record(t.Context(), model.Successor{Cluster: 1, Group: "arn"}, "name", logBegan))
	must(t, s.TryEmergencyWrites(t.Context(), 1))
	if all, err := s.files.list(t.Context(), ""); len(all) != 1 || err != nil {
		t.Errorf("got the files %v, error %v; want only the record", all, err)
	}
	must(t, os.WriteFile(s.Dir()+"/final", nil, 0o600))
	if err := s.TryEmergencyWrites(t.Context(), 1); !strings.Contains(fmt.Sprint(err), "the last data") {
		t.Errorf("with a file in the place of final/: got the error %v, want one about it", err)
	}
	s.files = noLinks{s.files}
	if err := s.TryEmergencyWrites(t.Context(), 1); !errors.Is(err, ErrNoLinks) {
		t.Errorf("got the error %v, want one about the links", err)
	}
}

// TestUnsortedList has a server that returns the last file first, and ignores start-after.
func TestUnsortedList(t *testing.T) {
	s3proc.Start(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := "<IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken><Contents><Key>log/d</Key></Contents><Contents><Key>log/c</Key></Contents>"
		if r.URL.Query().Has("continuation-token") {
			page = "<IsTruncated>false</IsTruncated><Contents><Key>log/b</Key></Contents><Contents><Key>log/a</Key></Contents>"
		}
		fmt.Fprintf(w, "<ListBucketResult>%s</ListBucketResult>", page)
	}))
	defer server.Close()
	t.Setenv("AWS_ENDPOINT_URL_S3", server.URL)
	s, err := Open(t.Context(), "s3://"+s3proc.Bucket, Options{})
	must(t, err)
	var got []string
	must(t, s.files.sorted(t.Context(), logDir, "log/a", few, func(f file) bool { got = append(got, f.name); return len(got) < 2 }))
	if want := []string{"log/b", "log/c"}; !slices.Equal(got, want) {
		t.Errorf("got the files %q, want %q", got, want)
	}
}
