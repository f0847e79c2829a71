//go:build linux

package processhosts

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"sync"
	"testing"
)

func TestOwnsSocket(t *testing.T) {
	ln, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp4", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	inode, err := socketInode(conn.LocalAddr().String(), conn.RemoteAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	if !ownsSocket(os.Getpid(), inode) {
		t.Errorf("socket %s does not belong to this process", inode)
	}
	if ownsSocket(os.Getppid(), inode) {
		t.Errorf("socket %s belongs to the parent process", inode)
	}
	if _, err := socketInode(ln.Addr().String(), ln.Addr().String()); err == nil {
		t.Error("socketInode returned no error for a connection that does not exist")
	}
}

// TestAnswersOfAWS checks that Config.Answered is called after each successful call to AWS, and can
// drop the response. If a call fails, Answered must not be called, and the caller must get the
// error.
func TestAnswersOfAWS(t *testing.T) {
	var mu sync.Mutex // the server handles each connection in a goroutine of its own
	done := false
	f := &Fleet{}
	var calls []string
	f.cfg.Answered = func(a Answer) bool {
		mu.Lock()
		defer mu.Unlock()
		if !done {
			t.Error("Answered was called before the call to AWS took effect")
		}
		calls = append(calls, a.Call)
		return a.Call != "Dropped"
	}
	server := httptest.NewServer(f.awsHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = r.ParseForm()
		mu.Lock()
		done = true
		mu.Unlock()
		if r.Form.Get("Action") == "Refused" {
			w.WriteHeader(http.StatusBadRequest)
		}
	})))
	defer server.Close()
	for action, want := range map[string]string{"Passed": "200 OK", "Refused": "400 Bad Request", "Dropped": "no response"} {
		resp, err := http.PostForm(server.URL, url.Values{"Action": {action}})
		got := "no response"
		if err == nil {
			got = resp.Status
			resp.Body.Close()
		}
		if got != want {
			t.Errorf("the caller of %s got %s, want %s", action, got, want)
		}
	}
	mu.Lock()
	defer mu.Unlock()
	if len(calls) != 2 {
		t.Errorf("Answered was called for %q, want the two successful calls", calls)
	}
}
