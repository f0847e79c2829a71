package backup

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/awswords"
	"github.com/quorumd/quorumd/test/kit/testca"
)

// TestPrivateCA checks that AWS_CA_BUNDLE makes a store trust its server, and that each error names it.
func TestPrivateCA(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<ListBucketResult><Name>backups</Name></ListBucketResult>")
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	other, err := testca.New("other")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for name, data := range map[string][]byte{"other.pem": other.PEM, "text.pem": []byte("text"),
		"right.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})} {
		if err := os.WriteFile(name, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	missing := filepath.Join(t.TempDir(), "missing")
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_S3": server.URL, "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "key", "AWS_MAX_ATTEMPTS": "1",
		"AWS_PROFILE": "", "AWS_CONFIG_FILE": missing, "AWS_SHARED_CREDENTIALS_FILE": missing} {
		t.Setenv(name, value)
	}
	for file, want := range map[string]string{
		"":            "set AWS_CA_BUNDLE in the agent's unit",
		"other.pem":   "not in other.pem, the file that AWS_CA_BUNDLE names",
		"text.pem":    "AWS_CA_BUNDLE names text.pem, which has no certificate",
		"missing.pem": "read the file in AWS_CA_BUNDLE: open missing.pem",
		"right.pem":   "<nil>",
	} {
		t.Setenv("AWS_CA_BUNDLE", file)
		store, err := Open(t.Context(), "s3://backups/etcd", Options{NoMetadata: true})
		if err == nil {
			_, err = store.History(t.Context())
		}
		if text := fmt.Sprint(err); !strings.Contains(text, want) || awswords.AboutAWS(text) != "" {
			t.Errorf("with the file %q: got %v, want %q, and no word about AWS", file, err, want)
		}
	}
}
