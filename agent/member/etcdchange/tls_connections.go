package etcdchange

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

const (
	// tryWithin keeps a member that hangs from making the observation too old for a decision.
	tryWithin = 1500 * time.Millisecond
	// linksLast limits the handshakes while the agent observes quickly.
	linksLast = 2 * time.Second
)

// ownPorts is what one run of etcd serves. It is read once, because etcd logs each connection that it refuses.
type ownPorts struct {
	run string
	served
}

type served struct {
	clients    speech
	peerScheme string
}

// answer says whether a port speaks a protocol.
type answer int

const (
	unknown answer = iota
	yes
	no
)

// answerOf takes only an error of the server itself for a no.
func answerOf(err error) answer {
	switch {
	case err == nil:
		return yes
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.As(err, new(tls.RecordHeaderError)):
		return no
	}
	return unknown
}

// speech has the answers of one port.
type speech struct{ tls, plain answer }

var onlyPlain, onlyTLS, both = speech{no, yes}, speech{yes, no}, speech{yes, yes}

var stages = map[served]model.TLSStage{
	{onlyPlain, "http"}: model.TLSNone, {both, "http"}: model.TLSLoaded, {both, "https"}: model.TLSPeers, {onlyTLS, "https"}: model.TLSOnly,
}

func (w *TLSWatch) readPorts(ctx context.Context, run string) (_ model.TLSStage, peerScheme string) {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	p := &w.ports
	if p.run != run {
		*p = ownPorts{run: run}
	}
	if p.peerScheme == "" {
		p.peerScheme = map[speech]string{onlyPlain: "http", onlyTLS: "https"}[w.listen(ctx, cmp.Or(w.Sets.Peer, w.Sets.Client), w.Unit.Ports.Peer)]
	}
	if p.clients != onlyPlain && p.clients != onlyTLS && p.clients != both {
		p.clients = w.listen(ctx, w.Sets.Client, w.Unit.Ports.Client)
	}
	return stages[p.served], p.peerScheme
}

// listen finds out what a port speaks, whether or not its certificate is right.
func (w *TLSWatch) listen(ctx context.Context, set *certs.Set, url string) (s speech) {
	_, err := set.Handshake(ctx, w.Unit.Routes().Dial, model.WithScheme("https", url))
	if s.tls = answerOf(err); s.tls != unknown {
		s.plain = answerOf(w.get(ctx, set, model.WithScheme("http", url)))
	}
	return s
}

// get requests etcd's version over a new connection, with exactly the scheme of the URL.
func (w *TLSWatch) get(ctx context.Context, set *certs.Set, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/version", nil)
	if err != nil {
		return err
	}
	t := &http.Transport{DisableKeepAlives: true, TLSClientConfig: set.Client(req.URL.Hostname()), TLSHandshakeTimeout: tryWithin, MaxResponseHeaderBytes: 16 << 10,
		DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
			return w.Unit.Routes().Dial(ctx, address)
		}}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("%s: %w", url, err)
	}
	return resp.Body.Close()
}

// refusal returns an error if a port responds, but TLS does not work with it.
func (w *TLSWatch) refusal(ctx context.Context, set *certs.Set, url string) error {
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	err := set.Try(ctx, w.Unit.Routes().Dial, addressOf(url))
	if isStopping := answerOf(err) == no; isStopping || !errors.Is(err, certs.ErrNoTLS) {
		return nil
	}
	return err
}

func addressOf(url string) string {
	_, address, _ := strings.Cut(url, "://")
	return address
}

// triedLinks is the result of the last connections to the other members.
type triedLinks struct {
	at        time.Time
	reaches   []string
	unreached string
}

// tryLinks connects to each other member as etcd would. It opens no connection unless a round lies ahead, or has just ended.
func (w *TLSWatch) tryLinks(ctx context.Context, v *model.View) (reaches []string, unreached string) {
	if !hasRounds(v) {
		return nil, ""
	}
	if l := w.links; time.Since(l.at) < linksLast {
		return l.reaches, l.unreached
	}
	ctx, cancel := context.WithTimeout(ctx, tryWithin)
	defer cancel()
	others := slices.DeleteFunc(model.VotersOf(v.Members.Value), func(m model.Voter) bool { return m.Member == v.Record.Member })
	errs := make([]error, len(others))
	var tries sync.WaitGroup
	for i, m := range others {
		tries.Go(func() { errs[i] = w.tryLink(ctx, m.PeerURL) })
	}
	tries.Wait()
	for i, err := range errs {
		if err == nil {
			reaches = append(reaches, others[i].PeerURL)
		} else if unreached == "" {
			unreached = err.Error()
		}
	}
	w.links = triedLinks{time.Now(), reaches, unreached}
	return reaches, unreached
}

func hasRounds(v *model.View) bool {
	for _, f := range v.Peers {
		if c := f.Value.Change; c != nil && c.TLS.HasRound() {
			return true
		}
	}
	own := v.Change.Value.TLS
	isChanging := slices.ContainsFunc(v.Lock.Value.Holders, func(h model.Holder) bool { return h.Reason == model.LockForChange })
	return own.Runs == 0 || own.HasRound() || isChanging
}

// tryLink also tries the agent's port, which has the certificates of the peer port before etcd has them.
func (w *TLSWatch) tryLink(ctx context.Context, peerURL string) error {
	host, _, err := net.SplitHostPort(addressOf(peerURL))
	if err != nil {
		return err
	}
	if err := w.Sets.Peer.Try(ctx, w.Unit.Routes().Dial, net.JoinHostPort(host, strconv.Itoa(w.AgentPort))); err != nil {
		return err
	}
	return w.get(ctx, w.Sets.Peer, peerURL)
}
