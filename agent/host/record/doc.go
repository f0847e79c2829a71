// Package record saves this node's state in state_dir:
//
//	record.json      identity, proposal, termination notice, last known endpoints, reboots
//	data.json        the database on which all voters last agreed, and the last repair
//	data-place.json  behind which mounts the agent has last seen etcd's data
//	breaks.json      how far the cluster's data has come, and when it went back
//	etcd-allowed     permit: etcd can start at boot without the agent, on this machine
//	                 and with this node's data (see [Store.EtcdAllowed])
//	etcd-forbidden   the last permit after the agent has withdrawn it
//	was-adopted      the node's name, after it has given up an adopted member
//	crashes.json     how often etcd has crashed of late
//	returns.json     the voters that have last returned from an absence without the lock
//	served.json      the program and the settings with which etcd runs, and has last served
//	tls.json         that the member has refused plain text, and must not accept it again
//	files.json       the checksums of the node's files in /etc, and which of them have gone back in time
//	issued.json      a copy of the accepted CAs, and of the node's certificates with their keys
//	later-log.json   a node whose stored log ends later, while this node's own store is behind
//	etcd-ports.json  the agent's ports that it does not open, because etcd needs them
//	stores.json      the backup stores that this node has used
//	restore.json     how far this node has come in its last restore
//	lock             held by the running agent, so that only one uses the directory
//	command-lock     held by a command while it changes this node
//
// The record is saved before the action that depends on it. When [Store.Save] returns, the record
// is on disk (see agent/host/durable). A record that cannot be read completely is an error, never an
// empty record. With an empty record, an agent could lose its proposal or its termination notice,
// and break the cluster.
//
// If files are lost while the agent runs, it writes them again, see [Store.WriteLost].
//
// The file has a version and contains only fields of that version. If an older quorumd loaded the
// file of a later one, it would save the file again without the fields that it does not know. So
// [Store.Load] returns an error for such a file.
package record
