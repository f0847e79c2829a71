package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/grants"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

var (
	applicationInfo = prometheus.NewDesc("quorumd_application_info",
		"1 for each application of `quorumd access list`, with its access (full, read-write, read-only, none, revoked).", []string{"application", "access"}, nil)
	applicationExpiry = prometheus.NewDesc("quorumd_application_certificate_expiry_timestamp_seconds",
		"Unix time at which the newest certificate expires that a member has issued for an application. A revoked one has none.", []string{"application"}, nil)
)

// accessMetrics exports the list that [node.followAccess] has read last.
type accessMetrics struct{ n *node }

func (accessMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- applicationInfo
	to <- applicationExpiry
}

func (m accessMetrics) Collect(to chan<- prometheus.Metric) {
	list := m.n.applications.Load()
	if list == nil {
		return
	}
	send := func(desc *prometheus.Desc, value float64, labels ...string) {
		if metric, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, value, labels...); err == nil { // the name of a user can be any bytes
			to <- metric
		}
	}
	for _, a := range list.Applications {
		send(applicationInfo, 1, a.Name, string(a.Access))
		if !a.Expires.IsZero() && a.Access != grants.Revoked {
			send(applicationExpiry, float64(a.Expires.Unix()), a.Name)
		}
	}
}

const (
	accessEvery = 5 * time.Second
	// accessAgain is the pause after a failure, and between two reads of certificates that the member list lacks.
	accessAgain = time.Minute
)

// accessSigns change with each grant, revocation and certificate.
type accessSigns struct {
	cluster      model.ClusterID
	event        string
	certificates []model.ClientCertificate
}

func (s accessSigns) equal(o accessSigns) bool {
	return s.cluster == o.cluster && s.event == o.event && slices.Equal(s.certificates, o.certificates)
}

// followAccess keeps the metrics current, until ctx ends. It reads the users only after a sign of a change, because
// each such read adds entries to etcd's log.
func (n *node) followAccess(ctx context.Context, client *etcd.Client, recorder *events.Recorder) {
	var shown accessSigns
	for pause := accessEvery; sleep.For(ctx, sleep.UntilBeat(n.started, pause)); {
		pause = accessEvery
		members := n.view(model.Self{})().Members
		state, _ := recorder.State()
		now := accessSigns{cluster: members.Value.Cluster, certificates: members.Value.Certificates}
		for _, e := range state.Events {
			if e.Kind == events.Access {
				now.event = e.ID
			}
		}
		if isUnused := now.event == "" && len(now.certificates) == 0 && n.applications.Load() == nil; isUnused || !members.Known() {
			continue
		}
		var err error
		if len(now.certificates) == etcd.MaxListedCertificates {
			now.certificates, err = client.Certificates(ctx)
			pause = accessAgain
		}
		if err != nil || now.equal(shown) {
			continue
		}
		list, err := n.grantsOf(client).List(ctx)
		switch {
		case err == nil:
			n.applications.Store(&list)
			shown = now
		case errors.Is(err, rpctypes.ErrPermissionDenied): // the agent lacks the role root, and etcd would log each further try
			shown = now
		default: // quorumd access list shows the error
			pause = accessAgain
		}
	}
}
