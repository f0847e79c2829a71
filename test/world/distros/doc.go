// Package distros makes hosts of the lab resemble the operating systems for which quorumd writes
// user data. The tests that use it are in package e2e, and have the build tag systems.
//
//	sudo make systems-check
//
// Each host is Debian 13 with these real programs:
//
//	Flatcar        Ignition, Docker, sshd
//	FedoraCoreOS   Ignition, podman with its generator for quadlets, sshd
//	CloudInit      cloud-init
//	Debian         sshd
//
// The scripts in testdata add what the system's own image has: users, presets, and for Flatcar a
// unit for etcd. That unit and its wrapper are this project's own, and behave like Flatcar's. As
// on Flatcar, /etc has noexec.
//
// The user data is not changed for the tests. It names quay.io and S3, and the agent calls the usual
// endpoints of AWS. The hosts have no route out of the lab. Their file /etc/hosts leads all these
// names to an [Internet], whose certificate authority they trust.
//
// The hosts have no SELinux, no limits of cgroups, no read-only /usr, and no real update service.
package distros
