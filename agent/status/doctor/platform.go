package doctor

import "github.com/quorumd/quorumd/agent/config"

// advice has the texts that differ between platforms. An empty text of the checklist means that the
// platform does not have that part.
type advice struct {
	checks                            string // what an examination checks
	firewall, ipVersions, disk        string
	noTLS, noBackups, noName, noImage string
}

func adviceFor(p config.Platform) advice {
	if p.Static() {
		return advice{
			checks:     "list, ports, disk, mounts, certificates, versions, units, rejoin",
			firewall:   "each firewall",
			ipVersions: "all nodes of the list need addresses of the same kind",
			disk:       "use an SSD that no other program writes to",
			noTLS: "no TLS for clients or between the members, so the network alone protects etcd, and a machine that poses as an agent can make the agents stop etcd; " +
				"set etcd.ca_file and etcd.peer_ca_file if etcd has TLS, or else read quorumd docs tls turn-on-tls",
			noBackups: "no backups, so the data ends with the last disk; set backup.url",
		}
	}
	return advice{
		checks:     "ports, hooks, permissions, zones, disk, clock, mounts, certificates, versions, units, rejoin",
		firewall:   "the security group",
		ipVersions: "all subnets of the group must be IPv6-only, or none",
		disk:       "check the volume's type and the instance's burst credits",
		noTLS:      "no TLS for clients or between the members, so the network alone protects etcd; to change that, read quorumd docs tls turn-on-tls",
		noBackups:  "no backups, so the data ends with the last instance; set backup.url",
		noName:     "no DNS name, so clients can lose the cluster when its nodes are replaced; set endpoint.name, unless clients use a load balancer",
		noImage:    "no update of the machine image, so the group cannot launch instances once that image is deleted; set image.parameter, unless you update the launch template",
	}
}

// Checks lists what an examination checks on a platform.
func Checks(p config.Platform) string { return adviceFor(p).checks }
