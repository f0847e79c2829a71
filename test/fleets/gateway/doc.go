// Package gateway tests from outside what etcd's HTTP gateway serves without a login, and what the agent says
// about it, and quorumd access. Each test has one host with a real agent and a real etcd. To test other programs:
//
//	make test-all PACKAGES=./test/fleets/gateway FLAGS='-etcd 3.5 -quorumd PATH'
package gateway
