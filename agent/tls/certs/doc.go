// Package certs manages the certificate files of one node: its own certificate for connections to
// etcd or to other agents, and the CAs that it accepts.
//
// # Changed files
//
// Certificate files can be replaced at any time, without a restart. Each TLS handshake reads the
// files that have changed. If a new file is invalid, for example because the key does not match the
// certificate yet, the last valid content stays in use. The problem is logged once, and
// [Set.Certificates] reports it until the file is valid.
//
// To replace a CA, complete each step on all nodes before the next one:
//
//  1. Install a CA file with both CAs, and restart etcd. etcd reads this file only when it starts.
//  2. Install certificates from the new CA.
//  3. Install a CA file with only the new CA, and restart etcd.
//
// # One judge
//
// [Verify] judges each certificate as the other side of a connection would: those of servers, this node's files,
// those of etcd's next start, and each one that package issuer creates. The Set uses a file with such a flaw, as
// etcd does, and [Set.Certificates] reports it.
//
// # Host names
//
// The agent connects to IP addresses, and a server's certificate must be valid for the address. It
// can instead be valid for a host name that a member advertises, if this name leads to the address.
// See [Set.AddMemberNames] and [Set.SetOwnURLs].
//
// # Certificate errors
//
// The cause of a failed handshake can be on either side. [Set.Explain] adds the known problems of
// this node's files to the error, for example that its certificate has expired.
package certs
