// Package cloudconfig renders the user data of a machine and the IAM policy of its role. It also
// renders a template for a whole group, which contains the user data and the policy.
//
// # Machines and formats
//
// The type machine contains the files and units of one machine. For each operating system, one
// function returns a value of this type. For each format, another function writes the output. These
// are the formats:
//
//	butane          Flatcar, to edit and translate with butane
//	ignition        Flatcar, user data
//	cloud-config    Flatcar, classic user data for coreos-cloudinit
//	fcos-butane     Fedora CoreOS, to edit and translate with butane
//	fcos            Fedora CoreOS, user data (Ignition)
//	cloud-init      any other Linux with systemd and cloud-init
//	iam             the smallest policy for the instances' role
//	cloudformation  a template of the whole group with its user data
//	terraform       the same group for Terraform
//
// Each machine gets the agent's binary, its unit and configuration, and the drop-in that prevents
// etcd from starting until the agent allows the first start. How etcd runs depends on the operating
// system:
//
//   - Flatcar has etcd-member.service, which runs etcd's container image with Docker and passes on
//     the unit's environment. The user data only adds drop-ins to this unit. locksmithd is masked,
//     because it reboots machines without checking etcd's quorum.
//   - Fedora CoreOS has no etcd. A quadlet (a unit file of podman) runs etcd's container image.
//     Zincati is configured to reboot only when the agent allows it.
//   - Other systems get units/etcd-member.service, which runs etcd's binary as the user etcd.
//     systemd-sysusers creates that user.
//
// A worker (role: worker in the configuration) gets no etcd.
//
// For a fixed list of machines, [Deployment.MachineFiles] writes the same files and units for Ignition,
// and as a script for a running machine. Unlike user data, these files contain the key of the CA.
//
// # The operator's part
//
// [Own] has the operator's Ignition file and further files. User data either contains them, or downloads
// them as one [Bundle]. Ignition merges both parts on the machine, and this package refuses a collision.
//
// # Validation
//
// All options are checked before anything is written, because a machine that has received invalid
// user data cannot report the error. Each download over the network needs a SHA-256 checksum. A
// setting that a format would ignore is an error.
package cloudconfig
