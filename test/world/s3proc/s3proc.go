// Package s3proc runs a real S3 server for tests, behind a proxy that can inject faults.
//
//	s3 := s3proc.Start(t)
//	s3.Fail(func(r *http.Request) s3proc.Fault { return http.StatusForbidden })
//
// Start sets the environment variables from which the AWS SDK reads the server's URL and
// credentials. Fleets of package processhosts share one server, see [Run] and [Proxy].
package s3proc

import (
	"bufio"
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/long"
)

// Bucket is the name of the server's bucket, which is empty at first.
const Bucket = "backups"

// secretKey is the only valid secret key. The agents of package processhosts get it from the emulated
// instance metadata.
const secretKey = "fake"

// Fault is what the proxy does with a request. It is one of the constants below, or the HTTP status
// of an error, such as 403. If the fault is a status, the proxy responds with this error, and does
// not send the request to the server.
type Fault int

const (
	// None sends the request to the server and returns the server's response.
	None Fault = 0
	// Lost sends the request to the server, but cuts the connection instead of returning the
	// response.
	Lost Fault = -1
	// Silent neither sends the request to the server nor responds to the client.
	Silent Fault = -2
)

// Server is a running S3 server.
type Server struct {
	// URL is the endpoint.
	URL  string
	fail atomic.Pointer[func(*http.Request) Fault]
}

// Run starts a server without the proxy, and returns its URL. The server ends with this process,
// even if this process is killed. If Run must build the server first, it writes a message to
// progress.
func Run(ctx context.Context, progress io.Writer) (url string, err error) {
	cmd, _, url, err := launch(ctx, progress)
	if err == nil {
		// This goroutine keeps a reference to cmd. Without the reference, Go closes the server's
		// standard input, and the server ends.
		go func() { _ = cmd.Wait() }()
	}
	return url, err
}

// launch starts a server and returns its URL. The server ends when stdin is closed.
func launch(ctx context.Context, progress io.Writer) (cmd *exec.Cmd, stdin io.Closer, url string, err error) {
	program, err := checkout.Build(ctx, "./test/world/s3server", progress)
	if err != nil {
		return nil, nil, "", err
	}
	cmd = exec.Command(program, Bucket, secretKey)
	cmd.Stderr = os.Stderr
	if stdin, err = cmd.StdinPipe(); err != nil {
		return nil, nil, "", err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, nil, "", err
	}
	if err := cmd.Start(); err != nil {
		return nil, nil, "", err
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return nil, nil, "", fmt.Errorf("start the S3 server: %w", errors.Join(err, stdin.Close(), cmd.Wait()))
	}
	return cmd, stdin, strings.TrimSpace(line), nil
}

// Start starts a server, and stops it when the test ends. Start sets environment variables of this
// process, so the test must not be parallel. The short run skips the test.
func Start(tb testing.TB) *Server {
	tb.Helper()
	long.Test(tb)
	cmd, stdin, at, err := launch(tb.Context(), os.Stderr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		stdin.Close()
		_ = cmd.Wait() // ignore the error, because the server has no data to save
	})
	return inFrontOf(tb, at, secretKey)
}

// Proxy starts a proxy for the server at a URL. It injects no fault until [Server.Fail] is called.
func Proxy(at string) (s *Server, stop func(), err error) {
	behind, err := url.Parse(at)
	if err != nil {
		return nil, nil, err
	}
	s = &Server{}
	s.Heal()
	front := httptest.NewServer(s.proxy(behind))
	s.URL = front.URL
	return s, front.Close, nil
}

// inFrontOf starts the proxy for the server at a URL, and sets the environment variables for both.
func inFrontOf(tb testing.TB, at, secret string) *Server {
	tb.Helper()
	s, stop, err := Proxy(at)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(stop)
	for name, value := range map[string]string{
		"AWS_CA_BUNDLE":       "", // not set on instances, and the SDK behaves differently if it is set
		"AWS_ENDPOINT_URL_S3": s.URL, "AWS_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": secret,
	} {
		tb.Setenv(name, value)
	}
	return s
}

// Fail sets the function that returns the fault for each later request.
func (s *Server) Fail(f func(*http.Request) Fault) { s.fail.Store(&f) }

// Heal ends all faults.
func (s *Server) Heal() { s.Fail(func(*http.Request) Fault { return None }) }

func (s *Server) proxy(to *url.URL) http.Handler {
	proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(to)
		r.Out.Host = r.In.Host // keep the host name, because the client's signature includes it
	}}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch fault := (*s.fail.Load())(r); fault {
		case None:
			proxy.ServeHTTP(w, r)
		case Lost:
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		case Silent:
			// Read the body first, because the HTTP server only then notices that the client has
			// disconnected.
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		default:
			refuse(w, int(fault))
		}
	})
}

// refuse responds with an error in the format of S3.
func refuse(w http.ResponseWriter, status int) {
	code := map[int]string{http.StatusForbidden: "AccessDenied", http.StatusConflict: "ConditionalRequestConflict",
		http.StatusPreconditionFailed: "PreconditionFailed", http.StatusInternalServerError: "InternalError",
		http.StatusNotImplemented: "NotImplemented", http.StatusBadRequest: "InvalidArgument"}[status]
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	// Ignore the error, because the client may have disconnected.
	_ = xml.NewEncoder(w).Encode(struct {
		XMLName       xml.Name `xml:"Error"`
		Code, Message string
	}{Code: code, Message: fmt.Sprintf("injected %d", status)})
}
