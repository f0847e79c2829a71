package config

import (
	"net"
	"strconv"
)

// AgentURL returns the URL on which the agent of a host serves other agents.
func (c Config) AgentURL(host string) string {
	return c.Etcd.PeerScheme() + "://" + net.JoinHostPort(host, strconv.Itoa(c.Listen.AgentPort()))
}
