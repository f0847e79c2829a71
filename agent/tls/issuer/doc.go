// Package issuer issues and renews the certificates of etcd and of the agent on one node.
// docs/tls.md describes this for operators.
//
// # Rules
//
//  1. The CA and its key are in one SSM parameter. Only instances whose IAM role can read the
//     parameter can issue certificates. The key is never on a disk of a node.
//  2. If two agents create the parameter at the same time, AWS accepts only one of the requests.
//     Then both agents read the parameter, and use the CA in it.
//  3. An agent creates a CA only if its cluster does not exist yet. Existing members would reject
//     the certificates of a new CA.
//  4. An agent renews a certificate after two thirds of its life. etcd and the agent read the file
//     at each new connection, so no restart is needed.
//  5. If an agent cannot renew a certificate, the old one stays in use, and the agent warns. An
//     operator then has the last third of the certificate's life to solve the problem.
//  6. A member issues certificates from another CA only if it accepts that CA already, if a CA that it
//     accepts has signed the new one, or if all its CAs have expired.
//  7. An agent issues no certificates while its clock differs from AWS's clock. If it has already
//     issued a certificate with a wrong clock, the certificate can be not valid yet, or valid for
//     too long. The agent then replaces it.
//  8. On the platform static, the CA and its key are in a [File] on each node instead. An agent never
//     creates or changes that file. It knows no other clock, so it only checks that the CA is valid.
//  9. Each certificate is verified before it is used. It omits the names of loopback if the CA may not sign them.
//  10. The ancestors of the CA admit no client. Only a node whose file has one from an earlier release keeps it, until
//     the store loses it. A node that joins such a cluster gets it with [Issuer.AcceptAncestors].
//
// # A new CA
//
// [Replace] stores a new CA, the old CA's certificate, and a link, in which the old CA has signed the new
// one's key. Each new certificate carries the link, so every etcd and client that trusts only the old CA
// accepts it. Nodes can therefore switch in any order, without a restart.
//
// One agent asks SSM once a minute for the version of the parameter, and publishes the answer. Each other one
// asks when that answer is different, old or missing. The CA itself always comes from the store.
//
// A node keeps the old CA in its CA file until [Issuer.EndOldCA]. A
// file that has the new CA, but not the old one, never gets the old one back. Package cachange decides
// when a node ends it. [ForgetOld] then takes it out of the store. The links stay, so a client that
// reads its CAs only once works until the old CA expires.
//
// [Replace] can be called again before that. The store then has several replaced CAs, and they end together.
//
// A rollback of the system can bring back an earlier CA file. So the node keeps a copy of its files in state_dir, and
// [Issuer.Repair] puts it back if the file has a CA that the copy lacks.
package issuer
