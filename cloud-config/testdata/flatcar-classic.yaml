#cloud-config
write_files:
  - path: /run/quorumd-user-data/etc/quorumd/install.sh
    owner: root:root
    permissions: "0755"
    content: |
      #!/bin/sh
      # This script runs at every boot. It downloads the binaries of quorumd and etcd if they are not
      # installed yet.
      set -eu
      bin=${1:-/opt/bin}
      mkdir -p "$bin"
      work=$(mktemp -d "$bin/.install.XXXXXX")
      trap 'rm -rf "$work"' EXIT

      fetch() { # URL FILE
      	case $1 in
      	file://*) cp "${1#file://}" "$2" ;;
      	*)
      		if command -v curl >/dev/null; then
      			curl --fail --silent --show-error --location --connect-timeout 10 --max-time 600 --output "$2" "$1"
      		else
      			wget -q -O "$2" "$1"
      		fi
      		;;
      	esac
      }

      put() { # FILE NAME
      	if [ -x "$bin/$2" ] && cmp -s "$1" "$bin/$2"; then return; fi
      	chmod 0755 "$1"
      	mv -f "$1" "$bin/$2"
      	if command -v restorecon >/dev/null; then restorecon "$bin" "$bin/$2" || true; fi
      }

      is_installed() { # NAME SHA256
      	[ -n "$2" ] && [ -x "$bin/$1" ] && [ "$(cat "$bin/.$1.sha256" 2>/dev/null)" = "$2" ]
      }

      download() { # NAME URL SHA256
      	fetch "$2" "$work/$1.download" && mkdir "$work/$1.d" || return 1
      	sum=$(sha256sum "$work/$1.download" | cut -d ' ' -f 1)
      	if [ -n "$3" ] && [ "$sum" != "$3" ]; then
      		echo "${2%%\?*} has SHA-256 $sum, not $3: not installed" >&2
      		return 1
      	fi
      	if [ "$(od -An -N2 -tx1 "$work/$1.download")" = " 1f 8b" ]; then
      		tar -xzf "$work/$1.download" -C "$work/$1.d" --strip-components=1 --no-same-owner
      	else
      		mv "$work/$1.download" "$work/$1.d/$1"
      	fi
      }

      put_all() { # NAME SHA256
      	for tool in etcdctl etcdutl; do
      		if [ -f "$work/$1.d/$tool" ]; then put "$work/$1.d/$tool" "$tool"; fi
      	done
      	put "$work/$1.d/$1" "$1"
      	echo "$2" >"$bin/.$1.sha256"
      }

      install_one() { # NAME URL SHA256
      	if is_installed "$1" "$3"; then return; fi
      	download "$@"
      	put_all "$1" "$3"
      }

      install_one quorumd 'https://downloads.example.com/quorumd-1.0?os=linux&arch=amd64' '1111111111111111111111111111111111111111111111111111111111111111'
  - path: /run/quorumd-user-data/etc/quorumd/quorumd.yaml
    owner: root:root
    permissions: "0644"
    content: |
      # All defaults apply. 'quorumd config' shows them.
  - path: /run/quorumd-user-data/etc/systemd/system/quorumd-install.service
    owner: root:root
    permissions: "0644"
    content: |
      [Unit]
      Description=Download the binaries of quorumd and etcd
      Wants=network-online.target
      After=network-online.target
      Before=quorumd.service etcd-member.service
      StartLimitIntervalSec=0

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStart=/bin/sh /etc/quorumd/install.sh
      ExecStartPost=-/bin/sh -c 'test -w /usr/local || exit 0; mkdir -p /usr/local/lib/systemd/catalog && /opt/bin/quorumd explain --output catalog >/usr/local/lib/systemd/catalog/quorumd.catalog && journalctl --update-catalog'
      Restart=on-failure
      RestartSec=5s

      [Install]
      WantedBy=multi-user.target
  - path: /run/quorumd-user-data/etc/systemd/system/quorumd-etcd-image.service
    owner: root:root
    permissions: "0644"
    content: |
      [Unit]
      Description=quorumd, download etcd's image
      Wants=network-online.target
      After=network-online.target docker.service
      StartLimitIntervalSec=0

      [Service]
      Type=exec
      RemainAfterExit=yes
      ExecStart=/usr/bin/timeout 5m /bin/sh -c '/usr/bin/docker image inspect quay.io/coreos/etcd:v3.6.16 >/dev/null 2>&1 || exec /usr/bin/docker pull --quiet quay.io/coreos/etcd:v3.6.16'
      Restart=on-failure
      RestartSec=10s

      [Install]
      WantedBy=multi-user.target
  - path: /run/quorumd-user-data/etc/systemd/system/etcd-member.service.d/10-quorumd-guard.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/10-quorumd-guard.conf.

      [Unit]
      ConditionPathExists=/var/lib/quorumd/etcd-allowed

      [Service]
      ExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir /var/lib/quorumd --data-dir /var/lib/etcd; case $$? in 0|126|127) ;; *) exit 1;; esac'
  - path: /run/quorumd-user-data/etc/systemd/system/etcd-member.service.d/20-quorumd-image.conf
    owner: root:root
    permissions: "0644"
    content: |
      [Service]
      Environment=ETCD_IMAGE_TAG=v3.6.16
  - path: /run/quorumd-user-data/etc/systemd/system/etcd-member.service.d/20-quorumd-stop.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/20-quorumd-stop.conf.

      [Unit]
      After=docker.service

      [Service]
      Environment=HTTP_PROXY= HTTPS_PROXY= http_proxy= https_proxy=
      ExecStartPost=-/usr/bin/timeout 5 /bin/sh -c 'echo -900 >/proc/$$(/usr/bin/docker inspect --format {{.State.Pid}} etcd-member)/oom_score_adj'
      ExecStopPost=
      ExecStopPost=-/usr/bin/docker stop etcd-member
      ExecStopPost=-/usr/bin/docker rm -f etcd-member
      TimeoutStopSec=20s
  - path: /run/quorumd-user-data/etc/systemd/system/docker.service.d/20-quorumd-log.conf
    owner: root:root
    permissions: "0644"
    content: |
      [Service]
      RuntimeDirectory=quorumd-docker
      ExecStartPre=-/bin/sh -c '{ env; systemctl show -p ExecStart docker; } | grep -Eqs "log-(driver|opt)|config-file" - /etc/docker/daemon.json || echo "DOCKER_OPTS=$$DOCKER_OPTS --log-opt=max-size=50m --log-opt=max-file=2" >/run/quorumd-docker/log.env'
      EnvironmentFile=-/run/quorumd-docker/log.env
  - path: /run/quorumd-user-data/etc/systemd/system/quorumd.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd.service.

      [Unit]
      Description=quorumd, the agent next to etcd
      Documentation=https://github.com/quorumd/quorumd
      Wants=network-online.target
      After=network-online.target
      StartLimitIntervalSec=0

      [Service]
      Type=notify
      ExecStartPre=-+/bin/mkdir -p -m 0755 /etc/etcd
      ExecStart=/opt/bin/quorumd agent --config /etc/quorumd/quorumd.yaml
      Restart=always
      RestartSec=2
      WatchdogSec=30
      TimeoutStopSec=30
      StateDirectory=quorumd
      StateDirectoryMode=0700
      RuntimeDirectory=quorumd
      RuntimeDirectoryMode=0700
      UMask=0077
      Environment=GOMEMLIMIT=192MiB
      MemoryMax=75%
      OOMPolicy=continue
      TasksMax=128
      OOMScoreAdjust=-800
      NoNewPrivileges=yes
      CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_CHOWN CAP_FOWNER
      AmbientCapabilities=
      ProtectSystem=strict
      ReadWritePaths=/etc/systemd/system /run/systemd/system /var/lib -/etc/etcd -/etc/ssl/certs
      ProtectHome=yes
      PrivateTmp=yes
      PrivateDevices=yes
      DevicePolicy=closed
      PrivateIPC=yes
      PrivateMounts=yes
      ProtectClock=yes
      ProtectControlGroups=yes
      ProtectHostname=yes
      ProtectKernelLogs=yes
      ProtectKernelModules=yes
      ProtectKernelTunables=yes
      ProtectProc=invisible
      ProcSubset=all
      KeyringMode=private
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service
      SystemCallFilter=~@privileged @resources
      SystemCallFilter=@chown prlimit64 setrlimit setpriority
      SystemCallErrorNumber=EPERM

      [Install]
      WantedBy=multi-user.target
  - path: /run/quorumd-user-data/etc/systemd/system/quorumd-shutdown.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd-shutdown.service.

      [Unit]
      Description=quorumd, wait at shutdown until this node has left etcd
      Documentation=https://github.com/quorumd/quorumd
      After=quorumd.service dbus.service network-online.target

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStop=-/opt/bin/quorumd wait-leave --config /etc/quorumd/quorumd.yaml --timeout 90s
      TimeoutStopSec=105
      NoNewPrivileges=yes
      CapabilityBoundingSet=
      ProtectSystem=strict
      ProtectHome=yes
      PrivateTmp=yes
      PrivateDevices=yes
      ProtectClock=yes
      ProtectControlGroups=yes
      ProtectHostname=yes
      ProtectKernelLogs=yes
      ProtectKernelModules=yes
      ProtectKernelTunables=yes
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service

      [Install]
      WantedBy=multi-user.target
  - path: /run/quorumd-user-data/etc/systemd/system/quorumd-doctor.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/quorumd-doctor.service.

      [Unit]
      Description=quorumd, show why this node does not join etcd
      Documentation=https://github.com/quorumd/quorumd
      Wants=network-online.target
      After=quorumd.service network-online.target

      [Service]
      Type=exec
      ExecStart=-/opt/bin/quorumd doctor --config /etc/quorumd/quorumd.yaml --wait 5m
      StandardOutput=journal+console
      StandardError=journal+console
      Nice=19
      NoNewPrivileges=yes
      ProtectSystem=full
      ProtectHome=yes
      PrivateTmp=yes

      [Install]
      WantedBy=multi-user.target
  - path: /run/quorumd-user-data/apply.sh
    owner: root:root
    permissions: "0755"
    content: |
      #!/bin/sh
      # This script runs at every boot. It applies new user data once, so later changes on the machine stay.
      set -eu
      cd /run/quorumd-user-data
      applied=/etc/quorumd/user-data.sha256
      sum=$(find . -type f -exec sha256sum {} + | LC_ALL=C sort | sha256sum)
      if [ "$(cat $applied 2>/dev/null)" = "$sum" ]; then exit 0; fi
      find . -mindepth 2 -type f | while read -r file; do install -D -m "$(stat -c %a "$file")" "$file" "${file#.}"; done
      systemctl mask --now locksmithd.service systemd-sysupdate-reboot.service systemd-sysupdate-reboot.timer
      systemctl daemon-reload
      systemctl enable quorumd-install.service quorumd-etcd-image.service etcd-member.service quorumd.service quorumd-shutdown.service quorumd-doctor.service
      systemctl start --no-block quorumd-install.service quorumd-etcd-image.service quorumd.service quorumd-shutdown.service quorumd-doctor.service
      sync
      echo "$sum" >$applied
coreos:
  units:
    - name: quorumd-user-data.service
      runtime: true
      command: start
      content: |
        [Unit]
        Description=Apply quorumd's user data if it is new

        [Service]
        Type=oneshot
        ExecStart=/bin/sh /run/quorumd-user-data/apply.sh
        Restart=on-failure
        RestartSec=5s
