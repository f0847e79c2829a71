package etcd

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumd/quorumd/agent/model"
)

// Links returns the members to which this node's member has a connection.
func (c *Client) Links(ctx context.Context, ports Ports) (model.Links, error) {
	m, err := c.localMetrics(ctx, ports, memberMetrics.hasLinks)
	if err != nil {
		return model.Links{}, fmt.Errorf("read the links of etcd: %w", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	m.links.StoredHash = c.storedHash.observe(compactions{m.started.Value, m.compactionsBegun.Value, m.compactions.Value, m.compact.Value})
	return m.links, nil
}

// hasLinks returns why the links are unknown. They also are without any series of activePeers, because a later
// etcd can have another name for the metric.
func (m memberMetrics) hasLinks() error {
	if m.linksErr == nil && m.links.Member == 0 {
		return errors.New("the metrics lack " + activePeers)
	}
	return m.linksErr
}
