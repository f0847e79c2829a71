package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync"

	"github.com/quorumd/quorumd/agent/certs"
)

// ClusterVersion returns etcd's cluster version, for example 3.6.0. That is the lowest minor
// version of all members. ClusterVersion sends a request to all peer URLs in parallel, and returns
// the first valid response. It uses the peer port, because etcd's gRPC API does not contain this
// version, and because the peer port needs no password.
func (c *Client) ClusterVersion(ctx context.Context, peerURLs []string) (string, error) {
	var requests sync.WaitGroup
	defer requests.Wait() // runs after cancel, which ends the other requests
	ctx, cancel := context.WithTimeout(ctx, c.timing.call)
	defer cancel()
	type result struct {
		version string
		err     error
	}
	results := make(chan result, len(peerURLs))
	for _, u := range peerURLs {
		requests.Go(func() {
			v, err := c.versionAt(ctx, u)
			results <- result{v, err}
		})
	}
	errs := []error{}
	for range peerURLs {
		a := <-results
		if a.err == nil {
			return a.version, nil
		}
		errs = append(errs, a.err)
	}
	if len(errs) == 0 {
		errs = append(errs, errNoEndpoints)
	}
	return "", fmt.Errorf("read the cluster's version: %w", joinErrors(errs))
}

func (c *Client) versionAt(ctx context.Context, peerURL string) (string, error) {
	u, err := url.Parse(peerURL)
	if err != nil {
		return "", err
	}
	set := cmp.Or(c.cfg.PeerTLS, c.cfg.TLS) // if only etcd's unit has the TLS of the peers, they often have the same CA
	transport := c.transport(set, u.Hostname())
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, normalize(peerURL)+"/version", nil)
	if err != nil {
		return "", err
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return "", fmt.Errorf("%s: %w", peerURL, explained(set, err))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", peerURL, resp.Status)
	}
	var is struct {
		Cluster string `json:"etcdcluster"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 4096)).Decode(&is); err != nil {
		return "", fmt.Errorf("%s: %w", peerURL, err)
	}
	if is.Cluster == "" || is.Cluster == "not_decided" {
		return "", fmt.Errorf("%s: %w", peerURL, errUndecided)
	}
	return is.Cluster, nil
}

var errUndecided = errors.New("the members have not yet agreed on a version")

func explained(set *certs.Set, err error) error {
	if set == nil {
		return err
	}
	return set.Explain(err)
}
