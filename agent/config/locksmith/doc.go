// Package locksmith converts the settings of locksmithd to a configuration of quorumd.
//
// locksmithd reads its environment: the variables of its unit, and then Flatcar's update.conf. Flags
// in ExecStart override both. These settings do not show whether the machine runs etcd, or whether
// locksmithd runs at all. So [Inspect] also reads the machine.
package locksmith
