package etcdunit

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file has etcd's settings for each [model.TLSStage]. Until the last one, the unit itself is the saved stage. Only a
// restart under the lock changes it, so no reboot can take several members through a round at once. The last stage is
// also in state_dir, where no rollback of the unit reaches it (closed.go).

const (
	listenClients, advertiseClients = "ETCD_LISTEN_CLIENT_URLS", "ETCD_ADVERTISE_CLIENT_URLS"
	listenPeers, advertisePeers     = "ETCD_LISTEN_PEER_URLS", "ETCD_INITIAL_ADVERTISE_PEER_URLS"
)

// schemesAt returns the schemes of a variable with URLs, or nil for any other. Clients and earlier releases follow the
// advertised client URL, so it stays plain as long as that works.
func schemesAt(stage model.TLSStage, variable string) []string {
	switch {
	case variable == listenPeers, variable == advertisePeers:
		return []string{stage.PeerScheme()}
	case variable != listenClients && variable != advertiseClients:
		return nil
	case stage == model.TLSOnly:
		return []string{"https"}
	case stage == model.TLSNone, variable == advertiseClients:
		return []string{"http"}
	}
	return []string{"http", "https"}
}

// withSchemes returns a list in which each address has each of the schemes. It keeps unix sockets.
func withSchemes(schemes []string, urls string) string {
	var out []string
	for _, scheme := range schemes {
		for u := range strings.SplitSeq(urls, ",") {
			if u = strings.TrimSpace(u); strings.HasPrefix(u, "http") {
				u = model.WithScheme(scheme, u)
			}
			if !slices.Contains(out, u) {
				out = append(out, u)
			}
		}
	}
	return strings.Join(out, ",")
}

// atStage gives the URLs in vars the schemes of a stage, and adds the certificates. With the stage 0, the configuration decides.
func (u *Unit) atStage(stage model.TLSStage, vars []units.EnvVar) []units.EnvVar {
	for i, v := range vars {
		if schemes := schemesAt(stage, v.Name); stage != 0 && schemes != nil {
			vars[i].Value = withSchemes(schemes, v.Value)
		}
	}
	if stage == model.TLSNone {
		return vars
	}
	if u.PeerName != "" {
		vars = append(vars, units.EnvVar{Name: "ETCD_PEER_CERT_ALLOWED_CN", Value: u.PeerName})
	}
	return append(vars, certificateVars(u.Config)...)
}

// StageOf returns the stage of a start with these variables. It is 0 if the URLs fit none.
func StageOf(variables map[string]string) model.TLSStage {
	for stage := model.TLSNone; stage <= model.TLSOnly; stage++ {
		fits := func(variable string) bool {
			has := func(scheme string) bool { return strings.Contains(variables[variable], scheme+"://") }
			want := schemesAt(stage, variable)
			return has("http") == slices.Contains(want, "http") && has("https") == slices.Contains(want, "https")
		}
		if fits(listenClients) && fits(listenPeers) {
			return stage
		}
	}
	return 0
}

func optionOf(etcd *launch.Etcd, variable string) string {
	return etcd.Option(config.EtcdOption(variable)).Text
}

// StageOfUnit is like [StageOf], and also reads flags and files.
func StageOfUnit(etcd *launch.Etcd) model.TLSStage {
	return StageOf(map[string]string{listenClients: optionOf(etcd, listenClients), listenPeers: optionOf(etcd, listenPeers)})
}

// ServesBoth reports whether one address serves clients with and without TLS, as it does only during the rounds.
func ServesBoth(etcd *launch.Etcd) bool {
	secure := urlsOf(etcd, "listen-client-urls", "https://")
	return slices.ContainsFunc(urlsOf(etcd, "listen-client-urls", "http://"), func(u string) bool {
		return slices.Contains(secure, model.WithScheme("https", u))
	})
}

// WrittenStage returns the stage in the agent's own drop-in, or 0. It needs no request to systemd.
func (u *Unit) WrittenStage() model.TLSStage {
	written, _ := u.MemberSettings() // withoutDropIns reports an error
	variables := map[string]string{}
	for line := range strings.Lines(string(written)) {
		if name := etcdAssignment.FindStringSubmatch(line); name != nil {
			variables[name[1]] = line
		}
	}
	return StageOf(variables)
}

// IsBetweenStages reports whether the agent has given its member TLS beside plain text.
func (u *Unit) IsBetweenStages() bool {
	stage := u.WrittenStage()
	return stage == model.TLSLoaded || stage == model.TLSPeers
}

// stageFor returns the stage of a start. It returns false if the member must keep all its settings, because the
// configuration cannot describe its stage.
func (u *Unit) stageFor(ctx context.Context, how model.StartEtcd, rec model.Record) (_ model.TLSStage, rewrites bool, _ error) {
	if u.Store.IsClosed() {
		return model.TLSOnly, u.CanClose(rec) || u.Self.OwnSettings, nil
	}
	goal := u.Config.TLSGoal()
	if how.TLS != 0 || goal == 0 && !u.IsBetweenStages() {
		return how.TLS, true, nil
	}
	if u.Self.OwnSettings {
		next, err := u.NextStart(ctx)
		if err != nil {
			return 0, false, err
		}
		return StageOfUnit(next), true, nil
	}
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return 0, false, err
	}
	if data, _ := datadir.Inspect(dirs); !data.Empty && u.hasSetPeerURL() { // damaged files are no new member either
		stage := u.WrittenStage()
		return stage, stage != 0 && goal != 0, nil
	}
	if goal == 0 {
		return 0, true, nil
	}
	peerURL := ""
	if i := slices.IndexFunc(how.Initial, func(m model.InitialMember) bool { return m.Name == string(u.Self.Instance) }); i >= 0 {
		peerURL = how.Initial[i].PeerURL
	}
	return goal.ForNewMember(cmp.Or(peerURL, rec.PeerURL(u.Self)), how.Initial), true, nil
}

// MissingFor returns the settings that an operator's unit lacks for a stage, each in the form that the unit uses.
func (u *Unit) MissingFor(stage model.TLSStage, etcd *launch.Etcd) (missing []string) {
	var urls []units.EnvVar
	for _, name := range []string{listenClients, advertiseClients, listenPeers, advertisePeers} {
		urls = append(urls, units.EnvVar{Name: name, Value: optionOf(etcd, name)})
	}
	for _, want := range u.forOperator(stage, urls) {
		option, has := config.EtcdOption(want.Name), optionOf(etcd, want.Name)
		isOtherFile := has != "" && strings.HasSuffix(option, "-file")                       // a container can have other paths
		isFlagOnly := option == "peer-cert-allowed-cn" && etcd.Option("config-file").IsSet() // not each version reads it from that file
		if !isOtherFile && !isFlagOnly && !sameItems(has, want.Value) {
			missing = append(missing, etcd.Line(option, want.Value))
		}
	}
	written, _ := u.MemberSettings()                      // the restart itself removes what the agent has added
	for _, v := range u.forOperator(model.TLSOnly, nil) { // etcd would not start once these files are gone
		isAgents := strings.Contains(string(written), v.Line()) || len(written) > 0 && v.Value == u.gatewayFile
		if has := optionOf(etcd, v.Name); stage == model.TLSNone && has != "" && has != "false" && !isAgents {
			missing = append(missing, "remove "+etcd.Line(config.EtcdOption(v.Name), has))
		}
	}
	return missing
}

// forOperator is like atStage, and adds the gateway's certificate, which only the agent's own members get from settingsDropIn.
func (u *Unit) forOperator(stage model.TLSStage, vars []units.EnvVar) []units.EnvVar {
	if vars = u.atStage(stage, vars); stage == model.TLSNone || u.gatewayFile == "" {
		return vars
	}
	return append(vars, SortedVariables(gatewaySetting(u.gatewayFile, u.gatewayFile))...)
}
