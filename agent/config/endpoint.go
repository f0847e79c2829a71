package config

import "time"

// Endpoint configures a DNS name under which clients find etcd.
type Endpoint struct {
	// Name is the DNS name, in lower case and without a last dot. The agents keep an A record for it,
	// with the address of every voter that serves. If the instances have only IPv6 addresses, it is an
	// AAAA record. Default: none.
	Name string
	// Zone is the id of the name's Route 53 zone.
	Zone string
	// TTL is the TTL of the record. Default 10 s.
	TTL time.Duration
}

// nameTTL returns the TTL of the DNS record, or 0 if no name is configured.
func (e Endpoint) nameTTL() time.Duration {
	if e.Name == "" {
		return 0
	}
	return e.TTL
}
