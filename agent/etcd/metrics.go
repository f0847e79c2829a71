package etcd

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// maxMetrics limits the size of a member's metrics, which normally have about 200 KiB.
const maxMetrics = 8 << 20

// metric is the value of a series without labels. It is unknown if the series is missing or has no number.
type metric model.Sign[float64]

// count returns the value of a metric that cannot be negative, and whether it is valid.
func (m metric) count() (uint64, bool) {
	if !m.Known || m.Value < 0 || m.Value >= 1<<63 {
		return 0, false
	}
	return uint64(m.Value), true
}

// memberMetrics has all that the agent uses of a member's metrics.
type memberMetrics struct {
	started, openFiles, maxFiles           metric
	hasLeader, isLeader, isLearner         metric
	committed, applied, quota              metric
	syncs, syncSeconds, defragments        metric
	compactionsBegun, compactions, compact metric
	clientMetrics
	// moves counts the requests to transfer the leadership.
	moves metric
	// links is zero without a series of activePeers. linksErr describes an invalid one.
	links    model.Links
	linksErr error
}

// field returns the field for the name of a series without labels, or nil.
func (m *memberMetrics) field(name []byte) *metric {
	switch string(name) {
	case "process_start_time_seconds":
		return &m.started
	case "process_open_fds":
		return &m.openFiles
	case "process_max_fds":
		return &m.maxFiles
	case "etcd_server_has_leader":
		return &m.hasLeader
	case "etcd_server_is_leader":
		return &m.isLeader
	case "etcd_server_is_learner":
		return &m.isLearner
	case "etcd_server_proposals_committed_total":
		return &m.committed
	case "etcd_server_proposals_applied_total":
		return &m.applied
	case quotaMetric:
		return &m.quota
	case "etcd_disk_wal_fsync_duration_seconds_count":
		return &m.syncs
	case "etcd_disk_wal_fsync_duration_seconds_sum":
		return &m.syncSeconds
	case "etcd_disk_defrag_inflight":
		return &m.defragments
	case "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count":
		return &m.compactionsBegun
	case "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count":
		return &m.compactions
	case "etcd_debugging_mvcc_compact_revision":
		return &m.compact
	}
	return m.clientMetrics.field(name)
}

const (
	quotaMetric = "etcd_server_quota_backend_bytes"
	// activePeers is 1 while etcd has a connection to another member. The series of a member is missing
	// until the first connection since etcd's start.
	activePeers = "etcd_network_active_peers"
	// moveRequests is the beginning of the series that counts the calls of MoveLeader.
	moveRequests = `grpc_server_started_total{grpc_method="MoveLeader",`
)

// parseMetrics reads Prometheus's text format. It does not use package expfmt, which builds each of the
// more than thousand series, because an idle agent reads them every 5 seconds. After an error, the result
// is zero.
func parseMetrics(r io.Reader) (memberMetrics, error) {
	var m memberMetrics
	lines := bufio.NewScanner(io.LimitReader(r, maxMetrics))
	for lines.Scan() {
		line := lines.Bytes()
		series, value, _ := bytes.Cut(line, []byte(" "))
		switch field := m.field(series); {
		case field != nil:
			*field = parseValue(value)
		case bytes.HasPrefix(line, []byte(moveRequests)):
			m.moves = parseValue(value)
		case bytes.HasPrefix(line, []byte(activePeers+"{")):
			m.addLink(string(series), parseValue(value))
		default:
			m.addLabeled(series, value)
		}
	}
	if err := lines.Err(); err != nil {
		return memberMetrics{}, fmt.Errorf("read metrics: %w", err)
	}
	slices.Sort(m.links.Reaches)
	return m, nil
}

func parseValue(text []byte) metric {
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil || math.IsNaN(n) {
		return metric{}
	}
	return metric{Value: n, Known: true}
}

// addLink adds a series of activePeers.
func (m *memberMetrics) addLink(series string, active metric) {
	labels := strings.TrimSuffix(series[len(activePeers)+1:], "}")
	local, remote := memberLabel(labels, "Local"), memberLabel(labels, "Remote")
	if !active.Known || local == 0 || remote == 0 {
		m.linksErr = fmt.Errorf("invalid series %.120q: must have a number and the labels Local and Remote", series)
		return
	}
	if m.links.Member = local; active.Value > 0 {
		m.links.Reaches = append(m.links.Reaches, remote)
	}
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

// requestMetrics reads the metrics at a member's client port or metrics port. Callers that ask at the same
// time share one request, so the links and the vital signs together cost one.
func (c *Client) requestMetrics(ctx context.Context, baseURL string) (memberMetrics, error) {
	shared := c.metricsRequests.DoChan(baseURL, func() (any, error) {
		resp, err := c.httpGet(ctx, baseURL, "/metrics")
		if err != nil {
			return memberMetrics{}, err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return memberMetrics{}, errors.New(resp.Status)
		}
		return parseMetrics(resp.Body)
	})
	select {
	case r := <-shared:
		return r.Val.(memberMetrics), r.Err
	case <-ctx.Done():
		return memberMetrics{}, ctx.Err()
	}
}

// localMetrics reads the metrics port, which needs no TLS handshake. An adopted member possibly has none, so
// localMetrics also tries the client port, unless the function has accepts the first result.
func (c *Client) localMetrics(ctx context.Context, ports Ports, has func(memberMetrics) error) (m memberMetrics, err error) {
	for _, url := range []string{ports.Metrics, ports.Client} {
		if m, err = c.requestMetrics(ctx, url); err == nil {
			err = has(m)
		}
		if err == nil {
			return m, nil
		}
	}
	return memberMetrics{}, err
}
