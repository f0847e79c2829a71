#cloud-config
write_files:
  - path: /etc/quorumd/install.sh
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
      	chmod 0755 "$1"
      	mv -f "$1" "$bin/$2"
      	if command -v restorecon >/dev/null; then restorecon "$bin" "$bin/$2" || true; fi
      }

      install_one() { # NAME URL SHA256
      	stamp=$bin/.$1.sha256
      	if [ -n "$3" ] && [ -x "$bin/$1" ] && [ "$(cat "$stamp" 2>/dev/null)" = "$3" ]; then
      		return
      	fi
      	fetch "$2" "$work/$1.download"
      	if [ -n "$3" ]; then
      		sum=$(sha256sum "$work/$1.download" | cut -d ' ' -f 1)
      		if [ "$sum" != "$3" ]; then
      			echo "$2 has SHA-256 $sum, not $3: not installed" >&2
      			exit 1
      		fi
      	fi
      	case $2 in
      	*.tar.gz)
      		mkdir "$work/$1.d"
      		tar -xzf "$work/$1.download" -C "$work/$1.d" --strip-components=1
      		for tool in etcdctl etcdutl; do
      			if [ -f "$work/$1.d/$tool" ]; then put "$work/$1.d/$tool" "$tool"; fi
      		done
      		put "$work/$1.d/$1" "$1"
      		;;
      	*) put "$work/$1.download" "$1" ;;
      	esac
      	echo "$3" >"$stamp"
      }

      install_one quorumd 'https://downloads.example.com/quorumd-1.0?os=linux&arch=amd64' '1111111111111111111111111111111111111111111111111111111111111111'
  - path: /etc/quorumd/quorumd.yaml
    owner: root:root
    permissions: "0644"
    content: |
      # All defaults apply. 'quorumd config' shows them.
coreos:
  units:
    - name: quorumd-install.service
      enable: true
      command: start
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
    - name: locksmithd.service
      mask: true
      command: stop
    - name: systemd-sysupdate-reboot.service
      mask: true
      command: stop
    - name: systemd-sysupdate-reboot.timer
      mask: true
      command: stop
    - name: etcd-member.service
      enable: true
      drop_ins:
        - name: 10-quorumd-guard.conf
          content: |
            # The comments of this file are in quorumd's repository, in units/10-quorumd-guard.conf.

            [Unit]
            ConditionPathExists=/var/lib/quorumd/etcd-allowed

            [Service]
            ExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir /var/lib/quorumd --data-dir /var/lib/etcd; case $$? in 0|126|127) ;; *) exit 1;; esac'
        - name: 20-quorumd-image.conf
          content: |
            [Service]
            Environment=ETCD_IMAGE_TAG=v3.6.16
        - name: 20-quorumd-stop.conf
          content: |
            # The comments of this file are in quorumd's repository, in units/20-quorumd-stop.conf.

            [Service]
            ExecStopPost=
            ExecStopPost=-/usr/bin/docker stop etcd-member
            ExecStopPost=-/usr/bin/docker rm -f etcd-member
            TimeoutStopSec=20s
    - name: quorumd.service
      enable: true
      command: start
      content: |
        # The comments of this file are in quorumd's repository, in units/quorumd.service.

        [Unit]
        Description=quorumd, keeps etcd in step with its Auto Scaling group
        Documentation=https://github.com/quorumd/quorumd
        Wants=network-online.target
        After=network-online.target
        StartLimitIntervalSec=0

        [Service]
        Type=notify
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
        SystemCallFilter=@chown prlimit64 setrlimit
        SystemCallErrorNumber=EPERM

        [Install]
        WantedBy=multi-user.target
    - name: quorumd-shutdown.service
      enable: true
      command: start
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
    - name: quorumd-doctor.service
      enable: true
      command: start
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
        ProtectSystem=strict
        ReadWritePaths=/var/lib
        ProtectHome=yes
        PrivateTmp=yes

        [Install]
        WantedBy=multi-user.target
