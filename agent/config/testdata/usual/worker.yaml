role: worker
cluster: payments
etcd:
  endpoints:
  - http://10.0.0.1:2379
  - http://10.0.0.2:2379
reboot:
  group: web
  sources: [reboot-required, sentinel]
  sentinel_command: [/usr/local/bin/needs-reboot, --quiet]
  required_units: [docker, nginx.service]
  windows:
  - {days: mon-fri, start: "23:00", length: 90m}
  user_grace: 10m
