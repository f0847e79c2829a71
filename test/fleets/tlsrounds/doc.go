// Package tlsrounds turns TLS on and off with real agents and etcd, as docs/tls.md describes. Clients write
// throughout, and a stranger tries the ports. To run it: make tls-rounds
package tlsrounds
