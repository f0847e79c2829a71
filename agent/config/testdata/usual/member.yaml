# Production, Zürich
cluster: payments
etcd:
  compaction: 1h
  quota: 8GiB
  corruption_checks: true
reboot:
  strategy: lock
  windows:
  - days: [sat, sun]
    start: "02:00"
    length: 4h
    time_zone: Europe/Zurich
  pause_between: 10m
endpoint:
  name: etcd.internal.example.com
  zone: Z0123456789ABCDEFGHIJ
  ttl: 30s
certificates:
  ca: /quorumd/payments/ca
  lifetime: 30d
  names: [lb.example.com, 10.0.0.200]
backup:
  url: s3://example-backups/env=prod/etcd
  every: 15 min
  kms_key: alias/etcd
