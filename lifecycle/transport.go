package lifecycle

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

const (
	maxAPIResponse      = 16 << 20 // bytes; a group of 500 instances needs about 300 KiB
	maxMetadataResponse = 64 << 10 // bytes; the largest document has about 1 KiB
)

// boundedClient is the SDK's HTTP client. It reads each response completely, up to a limit, and
// does not follow redirects.
type boundedClient struct {
	http  http.Client
	limit int64
	check func(body []byte) error // checks XML responses with status 200; nil for the metadata service
	// offset is the result of clockOffset for the last response.
	offset atomic.Int64
}

func newBoundedClient(tr *http.Transport, limit int64, check func([]byte) error) *boundedClient {
	return &boundedClient{limit: limit, check: check, http: http.Client{
		Transport:     tr,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Do implements the SDK's interface of an HTTP client.
func (c *boundedClient) Do(r *http.Request) (*http.Response, error) {
	sent := time.Now()
	resp, err := c.http.Do(r)
	if err != nil {
		return nil, err
	}
	c.offset.Store(int64(clockOffset(sent, time.Now(), resp.Header.Get("Date"))))
	body, err := io.ReadAll(io.LimitReader(resp.Body, c.limit+1))
	_ = resp.Body.Close() // this error does not matter, because the body was read
	switch {
	case err != nil:
		return nil, fmt.Errorf("read response: %w", err)
	case int64(len(body)) > c.limit:
		return nil, malformed("more than %d bytes", c.limit)
	}
	if c.check != nil && resp.StatusCode == http.StatusOK && !isJSON(r) {
		if err := c.check(body); err != nil {
			return nil, err
		}
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// isJSON reports whether the service responds to this request with JSON, as SSM does.
func isJSON(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-amz-json")
}

// clockOffset returns how far this machine's clock is ahead of a server's clock, or a negative
// value if it is behind. The response can be slow, and its Date header has no fractions of a
// second. So the result is the smallest possible difference, and often 0. sent and received are the
// times of the request and the response by this machine's clock.
func clockOffset(sent, received time.Time, date string) time.Duration {
	at, err := http.ParseTime(date)
	switch latest := at.Add(time.Second); {
	case err != nil:
		return 0
	case at.After(received):
		return received.Sub(at)
	case latest.Before(sent):
		return sent.Sub(latest)
	}
	return 0
}

// close closes idle connections, which also ends the transport's goroutines.
func (c *boundedClient) close() { c.http.CloseIdleConnections() }

// checkXML checks that the body is one complete XML document named <...Response>. The SDK does not
// check this. It accepts an empty body as an empty result, and for EC2 even reads a proxy's HTML
// page as an empty list of instances.
func checkXML(body []byte) error {
	d := xml.NewDecoder(bytes.NewReader(body))
	root := false
	for {
		t, err := d.Token()
		if err == io.EOF && root {
			return nil
		}
		if err != nil {
			return malformed("%d bytes, not an XML document: %v", len(body), err)
		}
		if start, ok := t.(xml.StartElement); ok && !root {
			if !strings.HasSuffix(start.Name.Local, "Response") {
				return malformed("unexpected document <%.40s>", start.Name.Local)
			}
			root = true
		}
	}
}
