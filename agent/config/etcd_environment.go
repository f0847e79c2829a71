package config

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// ownedVariables are the variables that etcd.environment must not set, as patterns of [path.Match].
// With a wrong value, etcd could start a second cluster, lose its data, or be hidden from the agent.
var ownedVariables = []struct {
	patterns []string
	why      string
}{
	{[]string{"NAME", "INITIAL_CLUSTER*", "DISCOVERY*", "PROXY", "FORCE_NEW_CLUSTER", "STRICT_RECONFIG_CHECK", "MAX_LEARNERS"},
		"the agent manages the members of the cluster"},
	{[]string{"*_URLS"}, "the agent sets etcd's addresses: use etcd.client_port, etcd.peer_port or etcd.metrics_port"},
	{[]string{"DATA_DIR", "WAL_DIR"}, "the agent must find etcd's data: use etcd.data_dir"},
	{[]string{"CERT_FILE", "KEY_FILE", "TRUSTED_CA_FILE", "CLIENT_CERT_AUTH", "AUTO_TLS",
		"PEER_CERT_FILE", "PEER_KEY_FILE", "PEER_TRUSTED_CA_FILE", "PEER_CLIENT_CERT_AUTH", "PEER_AUTO_TLS"},
		"the agent configures TLS: use certificates.ca, or etcd.ca_file and the other files"},
	{[]string{"CONFIG_FILE"}, "etcd would ignore all settings of the agent"},
	{[]string{"UNSAFE_NO_FSYNC"}, "a member could forget writes that it has acknowledged"},
	{[]string{"IMAGE*", "OPTS", "USER", "SSL_DIR", "VERSION"}, "it is not an option of etcd, but of its unit"},
}

// etcdVariable requires the prefix ETCD_, because podman's unit passes no other variables to etcd.
var etcdVariable = regexp.MustCompile(`^ETCD_[A-Z0-9_]+$`)

// checkVariable returns an error if etcd.environment must not contain this variable.
func checkVariable(name, value string) error {
	if !etcdVariable.MatchString(name) {
		return fmt.Errorf("invalid name %q: must be ETCD_ and a flag of etcd in upper case, such as ETCD_SNAPSHOT_COUNT for --snapshot-count", name)
	}
	short := strings.TrimPrefix(strings.TrimPrefix(name, "ETCD_"), "EXPERIMENTAL_")
	for _, owned := range ownedVariables {
		for _, pattern := range owned.patterns {
			if match, _ := path.Match(pattern, short); match { // the patterns are valid
				return fmt.Errorf("%s must not be set, because %s", name, owned.why)
			}
		}
	}
	switch {
	case value == "":
		return fmt.Errorf("%s has no value: give it one, or remove it", name)
	case !utf8.ValidString(value) || strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("invalid value %q of %s: must contain only printable characters", value, name)
	}
	return nil
}

// variables is a map of variables for etcd. It is nil if it is empty.
type variables struct{ p *map[string]string }

func (v variables) fromYAML(n *yaml.Node) error {
	if n.ShortTag() == "!!null" { // all variables are commented out
		*v.p = nil
		return nil
	}
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf("is %s: must be a map such as {ETCD_SNAPSHOT_COUNT: 10000}", typeName(n))
	}
	var out map[string]string
	for pair := range slices.Chunk(n.Content, 2) {
		name, value := pair[0], pair[1]
		err := scalar(name, "the name of a variable")
		if err == nil {
			err = scalar(value, "a text, a number, true or false")
		}
		if err == nil {
			out, err = withVariable(out, name.Value, value.Value)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", name.Line, err)
		}
	}
	*v.p = out
	return nil
}

// fromText reads NAME=VALUE pairs. Semicolons separate them, because many values contain commas.
func (v variables) fromText(s string) (err error) {
	var out map[string]string
	for pair := range strings.SplitSeq(s, ";") {
		if pair = strings.TrimSpace(pair); pair == "" {
			continue
		}
		name, value, _ := strings.Cut(pair, "=")
		if out, err = withVariable(out, name, value); err != nil {
			return err
		}
	}
	*v.p = out
	return nil
}

// withVariable checks a variable, and adds it to a map that can be nil.
func withVariable(all map[string]string, name, value string) (map[string]string, error) {
	if err := checkVariable(name, value); err != nil {
		return nil, err
	}
	if _, twice := all[name]; twice {
		return nil, fmt.Errorf("%s is set twice", name)
	}
	if all == nil {
		all = map[string]string{}
	}
	all[name] = value
	return all, nil
}

func (v variables) String() string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(*v.p)) {
		pairs = append(pairs, name+"="+(*v.p)[name])
	}
	return strings.Join(pairs, "; ")
}

func (v variables) plainValue() any {
	out := map[string]string{}
	maps.Copy(out, *v.p)
	return out
}
