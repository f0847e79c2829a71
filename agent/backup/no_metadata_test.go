package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/awswords"
)

// TestNoMetadata opens a store that has no region, with and without credentials. The SDK's default
// would be to read both from instance metadata.
func TestNoMetadata(t *testing.T) {
	metadata := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("instance metadata got a request for %s", r.URL)
	}))
	defer metadata.Close()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if signature := r.Header.Get("Authorization"); !strings.Contains(signature, "=key/") || !strings.Contains(signature, "/us-east-1/") {
			t.Errorf("got the signature %q, want one with the configured key and the default region", signature)
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<Error><Code>AccessDenied</Code></Error>")
	}))
	defer server.Close()
	for key, want := range map[string]string{"": "set AWS_ACCESS_KEY_ID", "key": "check that the access key and the bucket's policy allow"} {
		for name, value := range map[string]string{"AWS_EC2_METADATA_SERVICE_ENDPOINT": metadata.URL, "AWS_EC2_METADATA_DISABLED": "", "AWS_DEFAULTS_MODE": "auto",
			"AWS_ENDPOINT_URL_S3": server.URL, "AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": key,
			"AWS_PROFILE": "", "AWS_CONFIG_FILE": "/nonexistent", "AWS_SHARED_CREDENTIALS_FILE": "/nonexistent"} {
			t.Setenv(name, value)
		}
		store, err := Open(t.Context(), "s3://backups/etcd", Options{NoMetadata: true})
		if err == nil {
			_, err = store.History(t.Context())
		}
		if text := fmt.Sprint(err); !strings.Contains(text, want) || awswords.AboutAWS(text) != "" {
			t.Errorf("with the key %q: got %v, want %q, and no word about AWS", key, err, want)
		}
	}
}
