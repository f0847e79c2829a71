# Run by TestAlerts, or by hand: promtool test rules alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
- name: healthy
  interval: 15s
  input_series:
  - {series: 'up{job="quorumd",instance="a"}', values: '1x200'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="ok"}', values: '1x200'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="degraded"}', values: '0x200'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="at-risk"}', values: '0x200'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="down"}', values: '0x200'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="unknown"}', values: '0x200'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="a",reason="HasLeader"}', values: '1x200'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="a"}', values: '0+15x200'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="a"}', values: '0x200'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="a"}', values: '0x200'}
  alert_rule_test:
  - {eval_time: 45m, alertname: EtcdDown}
  - {eval_time: 45m, alertname: EtcdAtRisk}
  - {eval_time: 45m, alertname: EtcdDegraded}
  - {eval_time: 45m, alertname: EtcdStateUnknown}
  - {eval_time: 45m, alertname: EtcdRestartsExhausted}
  - {eval_time: 45m, alertname: QuorumdWarning}
  - {eval_time: 45m, alertname: QuorumdDown}
  - {eval_time: 45m, alertname: QuorumdNoTargets}
  - {eval_time: 45m, alertname: QuorumdStalled}
  - {eval_time: 45m, alertname: LifecycleHookExpires}
  - {eval_time: 45m, alertname: RebootOverdue}

- name: the quorum is lost, and one of two agents observes it
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="down"}', values: '0 1x20'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="b",state="down"}', values: '0x20'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="unknown"}', values: '0x20'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="b",state="unknown"}', values: '1x20'}
  alert_rule_test:
  - {eval_time: 30s, alertname: EtcdDown}
  - eval_time: 1m
    alertname: EtcdDown
    exp_alerts: [{exp_labels: {severity: page, job: quorumd}, exp_annotations: {summary: "etcd accepts no writes", runbook: "quorumd explain EtcdDown", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"}}]
  - {eval_time: 5m, alertname: EtcdStateUnknown}

- name: a reboot of five minutes causes no alert, but a missing replacement does
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",cluster="short",state="at-risk"}', values: '1x20 0x60'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="b",cluster="long",state="at-risk"}', values: '1x80'}
  alert_rule_test:
  - eval_time: 11m
    alertname: EtcdAtRisk
    exp_alerts: [{exp_labels: {severity: page, job: quorumd, cluster: long}, exp_annotations: {summary: "etcd stops if one more member fails", runbook: "quorumd explain EtcdAtRisk", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#a-member-is-down"}}]

- name: one voter of five is missing
  interval: 1m
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="degraded"}', values: '1x40'}
  alert_rule_test:
  - {eval_time: 29m, alertname: EtcdDegraded}
  - eval_time: 31m
    alertname: EtcdDegraded
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd}, exp_annotations: {summary: "a voter is missing or not healthy", runbook: "quorumd explain EtcdDegraded", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#a-member-is-down"}}]

- name: no agent knows the state, and restarts did not help
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="unknown"}', values: '1x40'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="a",concern="election",reason="AttemptsExhausted"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 6m
    alertname: EtcdStateUnknown
    exp_alerts: [{exp_labels: {severity: page, job: quorumd}, exp_annotations: {summary: "no agent knows whether etcd works", runbook: "quorumd explain EtcdStateUnknown", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-state-is-unknown"}}]
  - eval_time: 15s
    alertname: EtcdRestartsExhausted
    exp_alerts: [{exp_labels: {severity: page, job: quorumd}, exp_annotations: {summary: "restarts did not help, and the agents do not restart etcd again", runbook: "quorumd explain EtcdRestartsExhausted", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#no-leader"}}]

- name: data that went back pages once, until it is accepted
  interval: 15s
  input_series:
  - {series: 'quorumd_data_went_back{job="quorumd",instance="a"}', values: '1x160 0x40'}
  - {series: 'quorumd_data_went_back{job="quorumd",instance="b"}', values: '0x179 1 0x20'}
  - {series: 'quorumd_warning{job="quorumd",instance="a",name="DataWentBack"}', values: '1x160 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="degraded"}', values: '1x160 0x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",state="ok"}', values: '0x160 1x40'}
  alert_rule_test:
  - eval_time: 1m
    alertname: EtcdDataWentBack
    exp_alerts: [{exp_labels: {severity: page, job: quorumd}, exp_annotations: {summary: "etcd has lost writes, because it has started with empty or older data", runbook: "quorumd explain EtcdDataWentBack", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-data-went-back"}}]
  - {eval_time: 35m, alertname: EtcdDegraded}
  - {eval_time: 35m, alertname: QuorumdWarning}
  - {eval_time: 41m, alertname: EtcdDataWentBack}
  - {eval_time: 45m, alertname: EtcdDataWentBack}

- name: agents that do not work
  interval: 15s
  input_series:
  - {series: 'up{job="quorumd",instance="a"}', values: '0x40'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="b"}', values: '0x40'}
  - {series: 'quorumd_warning{job="quorumd",instance="b",name="NoTerminateHook"}', values: '1x40'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="b"}', values: '90-15x3 45x40'}
  alert_rule_test:
  - eval_time: 6m
    alertname: QuorumdDown
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, instance: a}, exp_annotations: {summary: "the agent at a does not respond", runbook: "quorumd explain QuorumdDown"}}]
  - eval_time: 3m
    alertname: QuorumdStalled
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, instance: b}, exp_annotations: {summary: "the agent at b has decided nothing for 3m 0s", runbook: "quorumd explain QuorumdStalled"}}]
  - eval_time: 6m
    alertname: QuorumdWarning
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, name: NoTerminateHook}, exp_annotations: {summary: "an agent warns: NoTerminateHook", runbook: "quorumd explain NoTerminateHook"}}]
  - eval_time: 2m
    alertname: LifecycleHookExpires
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, instance: b}, exp_annotations: {summary: "a lifecycle hook of b expires in 45s", runbook: "quorumd explain LifecycleHookExpires"}}]

- name: the last sample of a terminated instance grows old
  interval: 1m
  input_series:
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="a"}', values: '0 58 118'}
  alert_rule_test:
  - {eval_time: 5m, alertname: QuorumdStalled}

- name: all machines of one cluster are off
  interval: 15s
  input_series:
  - {series: 'up{job="quorumd",instance="a",cluster="off"}', values: '1 0x40'}
  - {series: 'up{job="quorumd",instance="b",cluster="off"}', values: '1 0x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="a",cluster="off",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="b",cluster="off",state="unknown"}', values: '0 stale'}
  - {series: 'up{job="quorumd",instance="c",cluster="on"}', values: '1 0x40'}
  - {series: 'up{job="quorumd",instance="d",cluster="on"}', values: '1x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="d",cluster="on",state="unknown"}', values: '0x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="d",cluster="on",state="ok"}', values: '1x40'}
  alert_rule_test:
  - {eval_time: 5m, alertname: EtcdStateUnknown}
  - eval_time: 6m
    alertname: EtcdStateUnknown
    exp_alerts: [{exp_labels: {severity: page, job: quorumd, cluster: "off"}, exp_annotations: {summary: "no agent knows whether etcd works", runbook: "quorumd explain EtcdStateUnknown", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-state-is-unknown"}}]

- name: backups are late, although the newest one is less than a day old
  interval: 15s
  input_series:
  - {series: 'quorumd_backup_last_timestamp_seconds{job="quorumd",instance="a"}', values: '0x100'}
  - {series: 'quorumd_warning{job="quorumd",instance="b",name="BackupLate"}', values: '1x70 stale'}
  alert_rule_test:
  - {eval_time: 14m, alertname: BackupOverdue}
  - eval_time: 16m
    alertname: BackupOverdue
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd}, exp_annotations: {summary: "the newest backup of etcd is too old, or there is none", runbook: "quorumd explain BackupOverdue"}}]
  - {eval_time: 16m, alertname: QuorumdWarning}
  - {eval_time: 19m, alertname: BackupOverdue}

- name: the log is late, and one node has not heard of the last snapshot
  interval: 15s
  input_series:
  - {series: 'quorumd_backup_loss_seconds{job="quorumd",instance="a"}', values: '90+15x40'}
  - {series: 'quorumd_backup_loss_seconds{job="quorumd",instance="b"}', values: '900+15x40'}
  - {series: 'quorumd_warning{job="quorumd",instance="b",name="LogLate"}', values: '1x30 stale'}
  alert_rule_test:
  - {eval_time: 4m, alertname: BackupLogOverdue}
  - eval_time: 6m
    alertname: BackupLogOverdue
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd}, exp_annotations: {summary: "a stored log is late, and the best store can lack the writes of the last 7m 30s", runbook: "quorumd explain BackupLogOverdue"}}]
  - {eval_time: 6m, alertname: QuorumdWarning}
  - {eval_time: 9m, alertname: BackupLogOverdue}

- name: the tests of one store stop passing, and a new node has none for an hour
  interval: 5m
  input_series:
  - {series: 'quorumd_restore_test_passed_timestamp_seconds{job="quorumd",cluster="stale",instance="a"}', values: '0+300x60'}
  - {series: 'quorumd_restore_test_passed_timestamp_seconds{job="quorumd",cluster="stale",instance="b"}', values: '-180000x60'}
  - {series: 'quorumd_restore_test_passed_timestamp_seconds{job="quorumd",cluster="new",instance="c"}', values: '-180000x12 3600x48'}
  alert_rule_test:
  - {eval_time: 2h, alertname: RestoreTestOverdue}
  - eval_time: 4h
    alertname: RestoreTestOverdue
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, cluster: stale}, exp_annotations: {summary: "no test has shown for two days that the backups of etcd can be restored", runbook: "quorumd explain RestoreTestOverdue"}}]

- name: one database fills, one has a bulk load, and one is near its quota for days
  interval: 15s
  input_series:
  - {series: 'quorumd_etcd_db_full_in_seconds{job="quorumd",cluster="fills",instance="a"}', values: '1800-15x40'}
  - {series: 'quorumd_warning{job="quorumd",cluster="fills",instance="b",name="NearQuota"}', values: '1x40'}
  - {series: 'quorumd_etcd_db_full_in_seconds{job="quorumd",cluster="bulk",instance="c"}', values: '600-15x10 stale'}
  - {series: 'quorumd_etcd_db_full_in_seconds{job="quorumd",cluster="near",instance="d"}', values: '400000x40'}
  - {series: 'quorumd_warning{job="quorumd",cluster="near",instance="d",name="NearQuota"}', values: '1x40'}
  alert_rule_test:
  - {eval_time: 30s, alertname: EtcdFillsUp}
  - eval_time: 2m
    alertname: EtcdFillsUp
    exp_alerts:
    - exp_labels: {severity: page, job: quorumd, cluster: fills}
      exp_annotations:
        summary: "etcd's database is full in 28m 0s, and etcd then refuses writes"
        runbook: "quorumd explain EtcdFillsUp"
        runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-database-is-full"

- name: clients make etcd slow
  interval: 15s
  input_series:
  - {series: 'quorumd_warning{job="quorumd",instance="a",name="EtcdSlow"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 5m
    alertname: QuorumdWarning
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, name: EtcdSlow}, exp_annotations: {summary: "an agent warns: EtcdSlow", runbook: "quorumd explain EtcdSlow"}}]

- name: the DNS record cannot be written, and the coordinator is replaced before the alert fires
  interval: 15s
  input_series:
  - {series: 'quorumd_warning{job="quorumd",instance="a",name="NameFailing"}', values: '1x10 stale'}
  - {series: 'quorumd_warning{job="quorumd",instance="b",name="NameFailing"}', values: '1x14 stale'}
  - {series: 'quorumd_warning{job="quorumd",instance="c",name="NameFailing"}', values: '_x12 1x20 stale'}
  - {series: 'quorumd_warning{job="quorumd",instance="c",name="BackupFailing"}', values: '_x12 1x8 stale'}
  alert_rule_test:
  - {eval_time: 4m, alertname: QuorumdWarning}
  - eval_time: 5m
    alertname: QuorumdWarning
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, name: NameFailing}, exp_annotations: {summary: "an agent warns: NameFailing", runbook: "quorumd explain NameFailing"}}]
  - {eval_time: 9m, alertname: QuorumdWarning}

- name: all nodes are lost, and the new ones find no member
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="lost",instance="old",state="ok"}', values: '1x20 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="lost",instance="new",state="ok"}', values: '_x28 0x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="lost",instance="new",state="unknown"}', values: '_x28 1x40'}
  - {series: 'quorumd_decision_info{job="quorumd",cluster="lost",instance="new",concern="join",reason="ClusterMissing"}', values: '_x28 1x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="other",instance="a",state="ok"}', values: '1x70'}
  alert_rule_test:
  - {eval_time: 7m15s, alertname: EtcdDown}
  - eval_time: 7m30s
    alertname: EtcdDown
    exp_alerts: [{exp_labels: {severity: page, job: quorumd, cluster: lost}, exp_annotations: {summary: "etcd accepts no writes", runbook: "quorumd explain EtcdDown", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"}}]

- name: a first start, and a node that cannot reach a working cluster, are no loss of all nodes
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="first",instance="a",state="ok"}', values: '0x16 1x20'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="first",instance="a",state="unknown"}', values: '1x16 0x20'}
  - {series: 'quorumd_decision_info{job="quorumd",cluster="first",instance="a",concern="join",reason="ClusterMissing"}', values: '1x16 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="joins",instance="b",state="at-risk"}', values: '1x36'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="joins",instance="c",state="unknown"}', values: '1x36'}
  - {series: 'quorumd_decision_info{job="quorumd",cluster="joins",instance="c",concern="join",reason="ClusterMissing"}', values: '1x36'}
  alert_rule_test:
  - {eval_time: 1m, alertname: EtcdDown}
  - {eval_time: 4m, alertname: EtcdDown}
  - {eval_time: 8m, alertname: EtcdDown}

- name: etcd is down for 30 seconds of each minute until minute 8; another cluster has only one election
  interval: 15s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="loops",instance="a",state="down"}', values: '1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 0x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="loops",instance="a",state="ok"}', values: '0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 0 0 1 1 1x40'}
  - {series: 'quorumd_warning{job="quorumd",cluster="loops",instance="a",name="EtcdFailing"}', values: '1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _ 1 1 stale _'}
  - {series: 'quorumd_etcd_recent_exits{job="quorumd",cluster="loops",instance="a"}', values: '1x3 2x3 3x3 4x3 5x3 6x3 7x3 8x3 8x40'}
  - {series: 'quorumd_etcd_last_exit_timestamp_seconds{job="quorumd",cluster="loops",instance="a",cause="no-space"}', values: '0x3 60x3 120x3 180x3 240x3 300x3 360x3 420x3 420x40'}
  - {series: 'quorumd_cluster_state{job="quorumd",cluster="elects",instance="b",state="down"}', values: '0x20 1 0x50'}
  - {series: 'quorumd_etcd_recent_exits{job="quorumd",cluster="elects",instance="b"}', values: '5x70'}
  - {series: 'quorumd_etcd_last_exit_timestamp_seconds{job="quorumd",cluster="elects",instance="b",cause="killed"}', values: '0+15x70'}
  alert_rule_test:
  - eval_time: 6m45s
    alertname: EtcdDown
    exp_alerts: [{exp_labels: {severity: page, job: quorumd, cluster: loops}, exp_annotations: {summary: "etcd accepts no writes", runbook: "quorumd explain EtcdDown", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"}}]
  - eval_time: 6m45s
    alertname: QuorumdWarning
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, cluster: loops, name: EtcdFailing}, exp_annotations: {summary: "an agent warns: EtcdFailing", runbook: "quorumd explain EtcdFailing"}}]
  - {eval_time: 11m, alertname: QuorumdWarning}
  - {eval_time: 13m, alertname: EtcdDown}

- name: two clusters have a slow disk, and one of them accepts the warning
  interval: 15s
  input_series:
  - {series: 'quorumd_etcd_sync_seconds{job="quorumd",cluster="accepts",instance="a"}', values: '0.4x40'}
  - {series: 'quorumd_etcd_sync_seconds{job="quorumd",cluster="warns",instance="b"}', values: '0.4x40'}
  - {series: 'quorumd_warning{job="quorumd",cluster="warns",instance="b",name="DiskSlow"}', values: '1x40'}
  alert_rule_test:
  - eval_time: 6m
    alertname: QuorumdWarning
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd, cluster: warns, name: DiskSlow}, exp_annotations: {summary: "an agent warns: DiskSlow", runbook: "quorumd explain DiskSlow"}}]
  promql_expr_test:
  - {expr: 'count(ALERTS{cluster="accepts"})', eval_time: 6m, exp_samples: []}

- name: each recovery pages at once, through a gap, until one node knows of its acceptance
  interval: 1m
  input_series:
  - {series: 'quorumd_recovery_open{job="quorumd",instance="a",lost_cluster="a1"}', values: '1 1 stale _x6 1x30'}
  - {series: 'quorumd_recovery_open{job="quorumd",instance="b",lost_cluster="a1"}', values: '_x10 1x9 0x20'}
  - {series: 'quorumd_recovery_open{job="quorumd",instance="b",lost_cluster="b2"}', values: '_x15 1x9 0x15'}
  - {series: 'quorumd_warning{job="quorumd",instance="b",name="Recovered"}', values: '_x10 1x14 stale'}
  alert_rule_test:
  - eval_time: 0m
    alertname: EtcdRecovered
    exp_alerts:
    - &firstRecovery
      exp_labels: {severity: page, job: quorumd, lost_cluster: a1}
      exp_annotations: &recovered {summary: "etcd was recovered, and acknowledged writes may be missing", runbook: "quorumd explain EtcdRecovered", runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#after-a-recovery"}
  - {eval_time: 8m, alertname: EtcdRecovered, exp_alerts: [*firstRecovery]}
  - {eval_time: 15m, alertname: EtcdRecovered, exp_alerts: [*firstRecovery, &secondRecovery {exp_labels: {severity: page, job: quorumd, lost_cluster: b2}, exp_annotations: *recovered}]}
  - {eval_time: 20m, alertname: EtcdRecovered, exp_alerts: [*secondRecovery]}
  - {eval_time: 20m, alertname: QuorumdWarning}
  - {eval_time: 25m, alertname: EtcdRecovered}

- name: the end of all instances does not accept a recovery
  interval: 1m
  input_series:
  - {series: 'up{job="quorumd",instance="a"}', values: '1 1 stale'}
  - {series: 'quorumd_recovery_open{job="quorumd",instance="a",lost_cluster="a1"}', values: '1 1 stale'}
  alert_rule_test:
  - {eval_time: 20m, alertname: EtcdRecovered, exp_alerts: [*firstRecovery]}

- name: the job has never had a target
  interval: 15s
  input_series:
  - {series: 'up{job="other",instance="a"}', values: '1x40'}
  alert_rule_test:
  - {eval_time: 4m, alertname: QuorumdNoTargets}
  - eval_time: 5m
    alertname: QuorumdNoTargets
    exp_alerts: [{exp_labels: {severity: ticket, job: quorumd}, exp_annotations: {summary: "Prometheus finds no agent, so it cannot monitor etcd", runbook: "quorumd explain QuorumdNoTargets"}}]
