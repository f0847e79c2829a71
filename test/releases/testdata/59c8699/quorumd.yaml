cluster: ""
role: member
etcd:
  unit: etcd-member.service
  version_command: []
  endpoints: []
  discovery_srv: ""
  members_tag: ""
  data_dir: /var/lib/etcd
  client_port: 2379
  peer_port: 2380
  metrics_port: 2381
  username: ""
  password_file: ""
  ca_file: ""
  cert_file: ""
  key_file: ""
  server_cert_file: ""
  server_key_file: ""
  peer_ca_file: ""
  peer_cert_file: ""
  peer_key_file: ""
lifecycle:
  poll: 1s
  launch_timeout: 20m
  launch_hook: ""
  terminate_hook: ""
  replacement_wait: 10m
  lock_wait: 15m
  margin: 30s
reboot:
  strategy: lock
  group: default
  sources:
    - update-engine
    - reboot-required
  windows: []
  pause_between: 0s
  small_clusters: false
  user_grace: 5m
  units: []
  required_file: /run/reboot-required
  sentinel_command: []
  sentinel_every: 1m
  scheduled_lead: 168h
  scripts_dir: /etc/quorumd
  script_timeout: 5m
force_election:
  enabled: true
  after: 30s
  pause: 5s
  cooldown: 10m
  max_attempts: 3
listen:
  peer: :2382
  metrics: :9382
  fleetlock: 127.0.0.1:2383
  control: /run/quorumd/quorumd.sock
state_dir: /var/lib/quorumd
systemd:
  system_dir: /etc/systemd/system
  runtime_dir: /run/systemd/system
  boot_id_file: /proc/sys/kernel/random/boot_id
  machine_id_file: /etc/machine-id
  dmi_dir: /sys/class/dmi/id
log:
  level: info
  format: auto
