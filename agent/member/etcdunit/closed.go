package etcdunit

import (
	"context"
	"errors"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units/launch"
)

// This file keeps a member that has refused plain text from starting with it. The guard and the agent use the same check.

// PlainListener returns a URL at which etcd would listen without TLS, or "". A value that exists only when the unit
// starts does not count, because the unit could then never start.
func PlainListener(etcd *launch.Etcd) string {
	for _, l := range []struct{ option, byDefault string }{
		{"listen-client-urls", "http://localhost:2379"}, {"listen-client-http-urls", ""}, {"listen-peer-urls", "http://localhost:2380"},
	} {
		urls := etcd.Option(l.option)
		if !urls.IsSet() && etcd.UsesDefaults() {
			urls.Text = l.byDefault
		}
		for u := range strings.SplitSeq(urls.Text, ",") {
			if u = strings.TrimSpace(u); strings.HasPrefix(strings.ToLower(u), "http://") {
				return u
			}
		}
	}
	return ""
}

// CheckClosed returns an error if the unit of a closed member has a [PlainListener].
func CheckClosed(etcd *launch.Etcd) error {
	if url := PlainListener(etcd); url != "" {
		return errors.New(model.PlainStartText(url))
	}
	return nil
}

func (u *Unit) checkClosed(ctx context.Context) error {
	if !u.Store.IsClosed() {
		return nil
	}
	next, err := u.NextStart(ctx)
	if err != nil {
		return err
	}
	return CheckClosed(next)
}

// CanClose reports whether the agent writes the member's URLs, and has the certificates for [model.TLSOnly].
func (u *Unit) CanClose(rec model.Record) bool {
	return !u.Self.OwnSettings && !rec.Adopted && u.Config.HasCertificates()
}
