// Package report describes the cluster for quorumd status and the metrics. It returns no action.
//
//   - summary.go and its siblings say how the cluster is, and what the operator should do. A state
//     that is unknown is never reported as OK. An operator will paste the suggested command, so it must
//     be safe for every cluster that it touches.
//   - warnings.go lists what needs an operator, although etcd possibly works.
//   - writes.go warns on every node if a write to AWS or to the backup store keeps failing.
package report
