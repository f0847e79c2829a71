package trouble

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// hasNetworkSigns is false if no other agent responds, because packets to machines that are off are lost, too.
func hasNetworkSigns(s *survey, n *node) bool { return s.others(n, reports) > 0 }

func losesPackets(s *survey, n *node) string {
	loss := max(n.Network.Loss.Value, lossOnTheWayTo(s, n))
	if loss < model.HighLoss || !hasNetworkSigns(s, n) {
		return ""
	}
	return fmt.Sprintf("the network of %s loses about %d %% of the packets", n.name, percent(loss))
}

// lossOnTheWayTo returns the mean loss that the other voters have on their connections to n. It is 0 unless most
// of them have a high one, and at least two, because the loss of one can begin at its own end.
func lossOnTheWayTo(s *survey, n *node) float64 {
	sum, witnesses := 0.0, 0
	for i := range s.nodes {
		if loss := s.nodes[i].Network.LossTo[n.id]; loss >= model.HighLoss {
			sum, witnesses = sum+loss, witnesses+1
		}
	}
	if witnesses < max(2, model.Quorum(len(s.nodes)-1)) {
		return 0
	}
	return sum / float64(witnesses)
}

func slowNetwork(s *survey, n *node) string {
	trip := n.Network.RoundTrip
	if !trip.Known || trip.Value < model.SlowRoundTrip || !hasNetworkSigns(s, n) {
		return ""
	}
	return fmt.Sprintf("the network of %s is slow (a round trip to the other nodes takes about %s)", n.name, about(trip.Value))
}

func checkNetwork(s *survey, n *node) model.NextStep {
	warning := model.WarnNetworkSlow
	if losesPackets(s, n) != "" {
		warning = model.WarnPacketLoss
	}
	return explain("Check the network interface of {1}, its traffic, and its route to the other nodes", warning)(s, n)
}

// largeLostWith returns the voters that exchange no large packets with n, in at least one direction.
func largeLostWith(s *survey, n *node) (others []model.InstanceID) {
	for i := range s.nodes {
		if o := &s.nodes[i]; slices.Contains(n.Network.LosesLarge, o.id) || slices.Contains(o.Network.LosesLarge, n.id) {
			others = append(others, o.id)
		}
	}
	return others
}

// losesLargePackets names the node that takes part in most of the bad pairs.
func losesLargePackets(s *survey, n *node) string {
	others := largeLostWith(s, n)
	comesFirst := func(o *node) bool {
		pairs := len(largeLostWith(s, o))
		return pairs > len(others) || pairs == len(others) && o.name < n.name
	}
	if others == nil || s.others(n, comesFirst) > 0 {
		return ""
	}
	to := model.ListOf(others)
	if len(others) > 1 {
		to = "each of " + to
	}
	return "the network drops large packets between " + n.name + " and " + to + ", as with a wrong MTU"
}

var compareMTU = explain("Give {1}, the other nodes and the network between them the same MTU", model.WarnPacketLoss)

// rejection returns why this node rejects the certificate of another voter's agent, or "".
func rejection(s *survey, n *node) string {
	if f := s.View.Peers[n.id]; f.Err == "" || !f.Value.AuthFailed {
		return ""
	}
	for _, v := range s.KnownVoters() {
		peer, err := url.Parse(v.PeerURL)
		if v.Instance != n.id || err != nil {
			continue
		}
		for _, c := range s.View.Certificates.Value {
			if why, ok := strings.CutPrefix(c.Rejected, "the certificate of "+peer.Hostname()+" "); ok {
				return why
			}
		}
	}
	return ""
}

// rejectedPeer needs another agent that this node accepts. Otherwise the fault can be in this node's own files.
func rejectedPeer(s *survey, n *node) string {
	why := rejection(s, n)
	if why == "" || isEarly(why) || s.others(n, reports) < 2 {
		return ""
	}
	why, _, _ = strings.Cut(why, "; ")
	return "the certificate of " + n.name + " " + why
}

func replaceCertificate(_ *survey, n *node) model.NextStep {
	return decide(n, "Renew or replace the certificates of {1}. To see which, run on {1}", model.CmdDoctor.With())
}
