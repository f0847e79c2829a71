# The lab has set up the network, the host name and the disk.
cat >/etc/cloud/cloud.cfg.d/99-lab.cfg <<'END'
datasource_list: [Ec2]
network: {config: disabled}
preserve_hostname: true
growpart: {mode: "off"}
resize_rootfs: false
END

# cloud-init sends a token to instance metadata only if the machine has an id of EC2. This unit covers
# the host's /sys with a copy that has one.
cat >/usr/local/sbin/lab-ec2-id <<'END'
mkdir -p /run/sys/hypervisor
echo ec200000-0000-0000-0000-000000000000 >/run/sys/hypervisor/uuid
for dir in /sys/*; do
	[ -e "/run$dir" ] || mount --mkdir --rbind "$dir" "/run$dir"
done
mount --rbind /run/sys /sys
END
cat >/etc/systemd/system/lab-ec2-id.service <<'END'
[Unit]
DefaultDependencies=no
Before=cloud-init-main.service cloud-init-local.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -e /usr/local/sbin/lab-ec2-id

[Install]
WantedBy=sysinit.target
END
systemctl enable lab-ec2-id.service
