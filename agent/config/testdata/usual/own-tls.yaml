# An existing cluster on Debian
etcd:
  unit: etcd
  data_dir: /var/lib/etcd/default
  username: quorumd
  password_file: /etc/quorumd/password
  ca_file: /etc/etcd/ca.pem
  cert_file: /etc/etcd/agent.pem
  key_file: /etc/etcd/agent.key
reboot:
  strategy: off
defrag:
  free_percent: 50%
  min_free_mib: 1GiB
force_election:
  enabled: no
recover:
  survivors: ask
listen:
  metrics: 127.0.0.1:9382
log:
  level: warn
