package backup

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

func TestLikeGoogle(t *testing.T) {
	s, server := inS3(t)
	server.Fail(s3proc.LikeGoogle)
	testStore(t, s)
}

func TestConditionalWrite(t *testing.T) {
	s, server := inS3(t)
	must(t, s.Record(t.Context(), model.Successor{Cluster: 1, Group: "arn"}, "name", logBegan))
	const record = clusterDir + "1" + recordSuffix
	before, err := s.read(t.Context(), record)
	must(t, err)
	for name, c := range map[string]struct {
		server func(*http.Request) s3proc.Fault
		want   error
	}{
		"supported": {func(*http.Request) s3proc.Fault { return s3proc.None }, nil},
		"refused":   {s3proc.RefuseConditions, ErrUnconditional},
		"ignored":   {s3proc.IgnoreConditions, ErrUnconditional},
	} {
		server.Fail(c.server)
		if err := s.TryConditionalWrite(t.Context(), 1); !errors.Is(err, c.want) {
			t.Errorf("%s: got the error %v, want %v", name, err, c.want)
		}
		must(t, s.TryConditionalWrite(t.Context(), 2))
		all, failure := s.files.list(t.Context(), "")
		after, err := s.read(t.Context(), record)
		if must(t, errors.Join(failure, err)); len(all) != 1 || string(after) != string(before) {
			t.Errorf("%s: the store has the files %v and the record %s, want only the record as it was", name, all, after)
		}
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
