package model

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// NodeEntry is one entry of the key platform.nodes: NAME=HOST [client=HOST] [local=IP]. Each host is
// an IP address or a host name, in the spelling of [CanonicalHost].
type NodeEntry struct {
	Name InstanceID
	// Host is where the other members and agents reach the node.
	Host string
	// Client is where clients reach the node. It is empty if they also use Host.
	Client string
	// Local is the address on the machine, if the machine does not have that of Host (NAT).
	Local netip.Addr
}

// ClientHost returns where clients reach the node.
func (e NodeEntry) ClientHost() string { return cmp.Or(e.Client, e.Host) }

// Hosts returns each name and address of the entry. The node's certificates must be valid for all of
// them, because etcd also checks the address from which a peer connects.
func (e NodeEntry) Hosts() []string {
	all := []string{e.Host}
	if e.Client != "" {
		all = append(all, e.Client)
	}
	if e.Local.IsValid() && !slices.Contains(all, e.Local.String()) {
		all = append(all, e.Local.String())
	}
	return all
}

// String returns the entry in its only spelling. The hash of a list depends on it, so it must never change.
func (e NodeEntry) String() string {
	text := string(e.Name) + "=" + e.Host
	if e.Client != "" {
		text += " client=" + e.Client
	}
	if e.Local.IsValid() {
		text += " local=" + e.Local.String()
	}
	return text
}

// SharedHost returns a host that both entries advertise, or "". Local addresses can be equal, because
// the machines can be in different networks.
func (e NodeEntry) SharedHost(other NodeEntry) string {
	for _, host := range []string{e.Host, e.ClientHost()} {
		if host == other.Host || host == other.Client {
			return host
		}
	}
	return ""
}

// CheckNodeName returns an error unless a text can be the name of a listed node.
func CheckNodeName(name string) error {
	switch id := InstanceID(name); {
	case id.Valid():
		return fmt.Errorf("invalid name %q: names of this form are reserved, so write node-%s", name, strings.TrimPrefix(name, "i-"))
	case !id.ValidName():
		return fmt.Errorf("invalid name %q: must begin with a letter or digit, and have at most 253 letters, digits, dots, dashes and underscores", name)
	}
	return nil
}

// ParseNodeEntry reads an entry of the key platform.nodes.
func ParseNodeEntry(text string) (NodeEntry, error) {
	parts := strings.Split(text, "=")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	name, rest, _ := strings.Cut(strings.Join(parts, "="), "=")
	words := strings.Fields(rest)
	if name == "" || len(words) == 0 {
		return NodeEntry{}, fmt.Errorf("invalid node %q: must be NAME=ADDRESS, such as etcd-a=10.0.0.1 or etcd-a=etcd-a.example.com", text)
	}
	if err := CheckNodeName(name); err != nil {
		return NodeEntry{}, err
	}
	e := NodeEntry{Name: InstanceID(name)}
	var err error
	if e.Host, err = entryHost(name, name, words[0]); err != nil {
		return NodeEntry{}, err
	}
	for _, word := range words[1:] {
		if err := e.addOption(word); err != nil {
			return NodeEntry{}, err
		}
	}
	if e.Client == e.Host {
		e.Client = ""
	}
	return e, nil
}

func (e *NodeEntry) addOption(word string) error {
	key, value, _ := strings.Cut(word, "=")
	if key == "client" && e.Client != "" || key == "local" && e.Local.IsValid() {
		return fmt.Errorf("%s has %s= twice: keep only one", e.Name, key)
	}
	if key != "client" && key != "local" {
		return fmt.Errorf("invalid word %q after the address of %s: must be client=HOST or local=IP; put a comma between two nodes", word, e.Name)
	}
	host, err := entryHost(string(e.Name), key, value)
	if err != nil {
		return err
	}
	if key == "client" {
		e.Client = host
	} else if e.Local, err = netip.ParseAddr(host); err != nil {
		return fmt.Errorf("invalid local=%s of %s: must be an IP address that the machine has", host, e.Name)
	}
	return nil
}

// entryHost reads the host that follows key= in the entry of a node.
func entryHost(node, key, text string) (string, error) {
	if host := CanonicalHost(text); isMachine(host) {
		return host, nil
	}
	for _, prefix := range []string{"", "//"} { // etcd's own setting initial-cluster has URLs
		if u, err := url.Parse(prefix + text); err == nil && (u.Port() != "" || u.Scheme != "") && isMachine(CanonicalHost(u.Hostname())) {
			return "", fmt.Errorf("invalid address %q of %s: must have no scheme or port, so write %s=%s", text, node, key, CanonicalHost(u.Hostname()))
		}
	}
	return "", fmt.Errorf("invalid address %q of %s: must be the IP address of one machine, or its host name", text, node)
}

// CanonicalHost returns one spelling for all that mean the same IP address or host name.
func CanonicalHost(host string) string {
	bare := host
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		bare = host[1 : len(host)-1]
	}
	if ip, err := netip.ParseAddr(bare); err == nil {
		return ip.Unmap().String()
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// isMachine reports whether a canonical host is the address of one machine, or a host name.
func isMachine(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Zone() == "" && (ip.IsGlobalUnicast() || ip.IsLoopback() || ip.Is4() && ip.IsLinkLocalUnicast())
	}
	labels := strings.Split(host, ".")
	isInvalid := func(label string) bool {
		return label == "" || len(label) > 63 || label[0] == '-' || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != ""
	}
	isMistypedAddress := strings.Trim(labels[len(labels)-1], "0123456789") == ""
	return len(host) <= 253 && !isMistypedAddress && !slices.ContainsFunc(labels, isInvalid)
}
