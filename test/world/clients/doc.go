// Package clients runs real clients of etcd on a host of the lab, for TestClients of package e2e.
//
//	sudo make clients
//
// The clients are kube-apiserver with kube-scheduler, Patroni with PostgreSQL, and the Go program in
// testdata/billing. prepare.sh installs them. Their settings for etcd come from docs/clients.md, see
// [Page]. This package adds only settings that do not concern etcd.
//
// The clients find etcd through a DNS server that reads the emulated Route 53. Like the resolver of a
// VPC, it keeps a record until its TTL has passed.
package clients
