// Package etcdunit controls the systemd unit of this node's etcd.
//
//   - [Unit] writes etcd's settings, starts and stops etcd, and counts its crashes. It also says what in the
//     unit would keep a new member from joining.
//   - [HandOver] moves the settings of an adopted member to the agent.
//   - [Dirs] finds the directories that etcd really uses, and [Storage] reads and archives their data.
//   - [Process] stands in for the unit if another program runs etcd.
package etcdunit
