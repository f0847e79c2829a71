useradd --system etcd

# Docker starts when a client first uses its socket. The host's disk is an overlay, which cannot
# carry another one. etcd needs no network of Docker.
systemctl enable docker.socket
mkdir -p /etc/docker
echo '{"storage-driver": "vfs", "bridge": "none", "iptables": false, "ip-forward": false}' >/etc/docker/daemon.json

# Like Flatcar's unit, this one has no order relative to Docker, and a version that is not quorumd's.
cat >/usr/lib/systemd/system/etcd-member.service <<'END'
[Unit]
Description=etcd in a container of Docker
After=network-online.target
Wants=network-online.target

[Service]
Environment=ETCD_IMAGE_URL=quay.io/coreos/etcd ETCD_IMAGE_TAG=v3.5.16
Environment=ETCD_USER=etcd ETCD_NAME=%m ETCD_DATA_DIR=/var/lib/etcd ETCD_SSL_DIR=/etc/ssl/certs
ExecStart=/usr/lib/flatcar/etcd-wrapper $ETCD_OPTS
ExecStop=/usr/bin/docker stop etcd-member
ExecStopPost=/usr/bin/docker rm etcd-member
Type=notify
NotifyAccess=all
TimeoutStartSec=infinity
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
END

# Flatcar enables its own reboot manager below /usr, so only a mask keeps it from starting.
printf '[Service]\nExecStart=/bin/sleep infinity\n' >/usr/lib/systemd/system/locksmithd.service
ln -s ../locksmithd.service /usr/lib/systemd/system/multi-user.target.wants/
