package etcd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// activePeers is 1 while etcd has a connection to another member. The series of a member is missing
// until the first connection since etcd's start.
const activePeers = "etcd_network_active_peers"

// Links returns the members to which a member has a connection. It reads the metrics port, which
// needs no TLS handshake. An adopted member possibly has none, so Links then reads the client port.
func (c *Client) Links(ctx context.Context, ports Ports) (model.Links, error) {
	links, err := c.requestLinks(ctx, ports.Metrics)
	if err != nil {
		links, err = c.requestLinks(ctx, ports.Client)
	}
	if err != nil {
		return model.Links{}, fmt.Errorf("read the links of etcd: %w", err)
	}
	return links, nil
}

func (c *Client) requestLinks(ctx context.Context, baseURL string) (model.Links, error) {
	resp, err := c.httpGet(ctx, baseURL, "/metrics")
	if err != nil {
		return model.Links{}, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return model.Links{}, errors.New(resp.Status)
	}
	links, state, err := readLinks(io.LimitReader(resp.Body, maxMetrics))
	if err != nil {
		return model.Links{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	links.StoredHash = c.storedHash.observe(state)
	return links, nil
}

// readLinks returns the links and the compactions in a member's metrics. If the metrics have no series of activePeers,
// the links are unknown, because a later etcd can have another name for the metric.
func readLinks(r io.Reader) (links model.Links, state compactions, _ error) {
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if !bytes.HasPrefix(lines.Bytes(), []byte(activePeers+"{")) {
			state.read(lines.Bytes())
			continue
		}
		labels, value, _ := strings.Cut(lines.Text()[len(activePeers)+1:], "} ")
		local, remote := memberLabel(labels, "Local"), memberLabel(labels, "Remote")
		n, err := strconv.ParseFloat(value, 64)
		if err != nil || local == 0 || remote == 0 {
			return model.Links{}, state, fmt.Errorf("invalid series %.120q: must have a number and the labels Local and Remote", lines.Text())
		}
		if links.Member = local; n > 0 {
			links.Reaches = append(links.Reaches, remote)
		}
	}
	if err := lines.Err(); err != nil {
		return model.Links{}, state, err
	}
	if links.Member == 0 {
		return model.Links{}, state, errors.New("the metrics lack " + activePeers)
	}
	slices.Sort(links.Reaches)
	return links, state, nil
}

// memberLabel returns the member id in a label, or 0 if the label is missing or invalid.
func memberLabel(labels, name string) model.MemberID {
	for label := range strings.SplitSeq(labels, ",") {
		if value, ok := strings.CutPrefix(label, name+"="); ok {
			id, _ := model.ParseID[model.MemberID](strings.Trim(value, `"`)) // 0 after an error
			return id
		}
	}
	return 0
}
