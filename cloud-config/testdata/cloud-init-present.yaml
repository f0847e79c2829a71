#cloud-config
merge_how: list(append)+dict(no_replace,recurse_list)+str()
write_files:
  - path: /etc/quorumd/quorumd.yaml
    owner: root:root
    permissions: "0644"
    content: |
      # All defaults apply. 'quorumd config' shows them.
  - path: /etc/needrestart/conf.d/quorumd-unit.conf
    owner: root:root
    permissions: "0644"
    content: |
      push @{$nrconf{blacklist_rc}}, qr(^etcd-member\.service$);
  - path: /etc/sysusers.d/etcd.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/sysusers-etcd.conf.
      u etcd - "etcd" /var/lib/etcd
  - path: /etc/systemd/system/etcd-member.service
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/etcd-member.service.

      [Unit]
      Description=etcd member
      Documentation=https://etcd.io/docs/
      Wants=network-online.target
      After=network-online.target
      StartLimitIntervalSec=0

      [Service]
      Type=notify
      TimeoutStartSec=0
      Restart=always
      RestartSec=10s
      TimeoutStopSec=20s
      ExecStart=/opt/bin/etcd
      Environment=ETCD_NAME=%m
      Environment=ETCD_DATA_DIR=/var/lib/etcd
      Environment=HTTP_PROXY= HTTPS_PROXY= http_proxy= https_proxy=
      User=etcd
      Group=etcd
      StateDirectory=etcd
      StateDirectoryMode=0700
      LimitNOFILE=65536
      OOMScoreAdjust=-900
      CPUWeight=500
      IOSchedulingClass=best-effort
      IOSchedulingPriority=0
      UMask=0077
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
      ProtectProc=invisible
      LockPersonality=yes
      MemoryDenyWriteExecute=yes
      RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
      RestrictNamespaces=yes
      RestrictRealtime=yes
      RestrictSUIDSGID=yes
      SystemCallArchitectures=native
      SystemCallFilter=@system-service

      [Install]
      WantedBy=multi-user.target
  - path: /etc/systemd/system/etcd-member.service.d/10-quorumd-guard.conf
    owner: root:root
    permissions: "0644"
    content: |
      # The comments of this file are in quorumd's repository, in units/10-quorumd-guard.conf.

      [Unit]
      ConditionPathExists=/var/lib/quorumd/etcd-allowed

      [Service]
      ExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir /var/lib/quorumd --data-dir /var/lib/etcd; case $$? in 0|126|127) ;; *) exit 1;; esac'
  - path: /etc/systemd/system/quorumd.service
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
  - path: /etc/systemd/system/quorumd-shutdown.service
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
  - path: /etc/systemd/system/quorumd-doctor.service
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
runcmd:
  - - sh
    - -c
    - if [ ! -e /opt/bin/quorumd ] && [ -x /usr/bin/quorumd ]; then mkdir -p /opt/bin && ln -s /usr/bin/quorumd /opt/bin/quorumd; fi
  - - systemd-sysusers
    - /etc/sysusers.d/etcd.conf
  - - systemctl
    - daemon-reload
  - - systemctl
    - enable
    - etcd-member.service
    - quorumd.service
    - quorumd-shutdown.service
    - quorumd-doctor.service
  - - systemctl
    - start
    - --no-block
    - quorumd.service
    - quorumd-shutdown.service
    - quorumd-doctor.service
