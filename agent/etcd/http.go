package etcd

import (
	"context"
	"net"
	"net/http"
	"net/url"
)

// httpGet requests a path from a member's client port, on a connection of its own. The caller must
// close the body of the response.
func (c *Client) httpGet(ctx context.Context, clientURL, path string) (*http.Response, error) {
	u, err := url.Parse(clientURL)
	if err != nil {
		return nil, err
	}
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 16 << 10}
	if c.cfg.TLS != nil {
		transport.TLSClientConfig = c.cfg.TLS.Client(u.Hostname())
	}
	if dial := c.cfg.DialContext; dial != nil {
		transport.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, clientURL+path, nil)
	if err != nil {
		return nil, err
	}
	return transport.RoundTrip(req)
}
