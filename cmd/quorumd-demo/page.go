package main

import (
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// pageAddress is the address of the status page. If the port is in use, the page uses another port.
const pageAddress = "127.0.0.1:9382"

// servePage serves the status page of the cluster. Its address does not change when nodes are
// replaced.
func servePage(f *processhosts.Fleet) (address string, stop func() error, err error) {
	ln, err := net.Listen("tcp", pageAddress)
	if err != nil {
		ln, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", nil, err
	}
	srv := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme = "http" },
		Transport: anyAgent{f},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
	}}
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(ln) }()
	return "http://" + ln.Addr().String() + "/", func() error {
		err := srv.Close()
		if served := <-ended; !errors.Is(served, http.ErrServerClosed) {
			err = errors.Join(err, served)
		}
		return err
	}, nil
}

// anyAgent sends a request to the first agent that responds. It tries nodes in service first,
// because the other nodes have not joined the cluster yet, or have left it.
type anyAgent struct{ fleet *processhosts.Fleet }

// RoundTrip implements [http.RoundTripper].
func (a anyAgent) RoundTrip(r *http.Request) (*http.Response, error) {
	serving := map[string]bool{}
	for _, inst := range a.fleet.Instances() {
		serving[inst.ID] = inst.Lifecycle == fakeaws.LifecycleInService
	}
	all := a.fleet.Hosts()
	slices.SortStableFunc(all, func(x, y *processhosts.Host) int {
		switch {
		case serving[x.ID] == serving[y.ID]:
			return 0
		case serving[x.ID]:
			return -1
		}
		return 1
	})
	err := errors.New("no agent runs")
	for _, h := range all {
		var u *url.URL
		if u, err = url.Parse(h.MetricsURL()); err != nil {
			return nil, err
		}
		out := r.Clone(r.Context())
		out.URL.Host = u.Host
		var resp *http.Response
		if resp, err = http.DefaultTransport.RoundTrip(out); err != nil {
			continue
		}
		if resp.StatusCode < http.StatusInternalServerError {
			return resp, nil
		}
		err = errors.Join(errors.New(resp.Status), resp.Body.Close())
	}
	return nil, err
}
