# Alerting rules for Prometheus. For each alert, `quorumd explain ALERT` shows what to do.
# docs/metrics.md describes the labels.
groups:
- name: quorumd
  rules:
  - alert: EtcdDown
    # After the loss of all nodes, the new ones report ClusterMissing, and the state unknown. That is no
    # outage if the cluster has not worked in the last hour, as at its first start, or if another agent
    # still sees it work.
    # If etcd keeps crashing, the quorum returns between two crashes. The last part holds the alert then. It needs
    # more than 30 seconds of outages within five minutes, so a single election is not enough.
    expr: >-
      max by (job, cluster) (quorumd_cluster_state{state="down"}) == 1
      or (
        max by (job, cluster) (quorumd_decision_info{reason="ClusterMissing"}) == 1
        and max by (job, cluster) (max_over_time(quorumd_cluster_state{state=~"ok|degraded|at-risk"}[1h])) == 1
        unless max by (job, cluster) (quorumd_cluster_state{state=~"ok|degraded|at-risk"}) == 1
      )
      or (
        max by (job, cluster) (avg_over_time(quorumd_cluster_state{state="down"}[5m])) > 0.1
        and max by (job, cluster) (quorumd_etcd_recent_exits >= 3 and ignoring (cause) time() - quorumd_etcd_last_exit_timestamp_seconds < 300)
      )
    for: 30s # an election takes a second or two
    labels: {severity: page}
    annotations:
      summary: "etcd accepts no writes"
      runbook: "quorumd explain EtcdDown"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"
  - alert: EtcdAtRisk
    expr: max by (job, cluster) (quorumd_cluster_state{state="at-risk"}) == 1
    for: 10m # a reboot or a replacement takes a few minutes
    labels: {severity: page}
    annotations:
      summary: "etcd stops if one more member fails"
      runbook: "quorumd explain EtcdAtRisk"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#a-member-is-down"
  - alert: EtcdDegraded
    expr: max by (job, cluster) (quorumd_cluster_state{state="degraded"}) == 1 unless max by (job, cluster) (quorumd_data_went_back) == 1
    for: 30m
    labels: {severity: ticket}
    annotations:
      summary: "a voter is missing or not healthy"
      runbook: "quorumd explain EtcdDegraded"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#a-member-is-down"
  - alert: EtcdStateUnknown
    # Alert only if no agent knows the state. If no agent responds, the metric quorumd_cluster_state
    # does not exist, so the rule also uses the metric up.
    expr: min by (job, cluster) (quorumd_cluster_state{state="unknown"}) == 1 or max by (job, cluster) (up{job="quorumd"}) == 0
    for: 5m
    labels: {severity: page}
    annotations:
      summary: "no agent knows whether etcd works"
      runbook: "quorumd explain EtcdStateUnknown"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-state-is-unknown"
  - alert: EtcdRestartsExhausted
    expr: max by (job, cluster) (quorumd_decision_info{reason="AttemptsExhausted"}) == 1
    labels: {severity: page}
    annotations:
      summary: "restarts did not help, and the agents do not restart etcd again"
      runbook: "quorumd explain EtcdRestartsExhausted"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#no-leader"
  - alert: EtcdRecovered
    # The range holds the alert while agents restart. One node that knows of the acceptance ends it.
    expr: min by (job, cluster, lost_cluster) (last_over_time(quorumd_recovery_open[15m])) == 1
    labels: {severity: page}
    annotations:
      summary: "etcd was recovered, and acknowledged writes may be missing"
      runbook: "quorumd explain EtcdRecovered"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#after-a-recovery"
  - alert: EtcdDataWentBack
    expr: max by (job, cluster) (quorumd_data_went_back) == 1
    for: 30s # a node that was off needs a moment to learn that the loss is accepted
    labels: {severity: page}
    annotations:
      summary: "etcd has lost writes, because it has started with empty or older data"
      runbook: "quorumd explain EtcdDataWentBack"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-data-went-back"
  - alert: EtcdFillsUp
    # The warning leaves out a bulk load that has room, and the saw-tooth of compactions.
    expr: >-
      min by (job, cluster) (quorumd_etcd_db_full_in_seconds) < 4 * 3600
      and max by (job, cluster) (quorumd_warning{name="NearQuota"}) == 1
    for: 1m
    labels: {severity: page}
    annotations:
      summary: "etcd's database is full in {{ $value | humanizeDuration }}, and etcd then refuses writes"
      runbook: "quorumd explain EtcdFillsUp"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-database-is-full"
  - alert: BackupOverdue
    # The agents warn with BackupLate after three times backup.every. They also make a backup every
    # day, even if no data has changed. Without backup.url, neither metric exists.
    expr: >-
      max by (job, cluster) (quorumd_warning{name="BackupLate"}) == 1
      or time() - max by (job, cluster) (quorumd_backup_last_timestamp_seconds) > 25 * 3600
    for: 15m # the first upload of a large database takes minutes
    labels: {severity: ticket}
    annotations:
      summary: "the newest backup of etcd is too old, or there is none"
      runbook: "quorumd explain BackupOverdue"
  - alert: BackupLogOverdue
    # The agents know backup.log.every, so their warning decides. Without that key, the alert never fires.
    expr: >-
      min by (job, cluster) (quorumd_backup_loss_seconds)
      and max by (job, cluster) (quorumd_warning{name="LogLate"}) == 1
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "a stored log is late, and the best store can lack the writes of the last {{ $value | humanizeDuration }}"
      runbook: "quorumd explain BackupLogOverdue"
  - alert: QuorumdWarning
    # Recovered has its own alert, unless all agents are of a release without its metric.
    # BackupLate, LogLate and DataWentBack have their own alerts. EtcdFailing ends with each start of etcd, so the second part
    # holds it until the next crash. A warning in accepted_warnings has no series.
    expr: >-
      max by (job, cluster, name) (quorumd_warning{name!~"BackupLate|LogLate|DataWentBack|Recovered"}) == 1
      or max by (job, cluster, name) (quorumd_warning{name="Recovered"} unless on (job, cluster) quorumd_recovery_open) == 1
      or max by (job, cluster, name) (
        max_over_time(quorumd_warning{name="EtcdFailing"}[3m])
        and ignoring (name, cause) time() - quorumd_etcd_last_exit_timestamp_seconds < 180
      )
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "an agent warns: {{ $labels.name }}"
      runbook: "quorumd explain {{ $labels.name }}"
  - alert: QuorumdDown
    expr: up{job="quorumd"} == 0
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "the agent at {{ $labels.instance }} does not respond"
      runbook: "quorumd explain QuorumdDown"
  - alert: QuorumdStalled
    expr: time() - quorumd_last_pass_timestamp_seconds > 60
    for: 1m
    labels: {severity: ticket}
    annotations:
      summary: "the agent at {{ $labels.instance }} has decided nothing for {{ $value | humanizeDuration }}"
      runbook: "quorumd explain QuorumdStalled"
  - alert: LifecycleHookExpires
    # The agent normally extends the hook much earlier, when two thirds of its time are left.
    expr: quorumd_hook_deadline_seconds > 0 and quorumd_hook_deadline_seconds < 60
    for: 30s
    labels: {severity: ticket}
    annotations:
      summary: "a lifecycle hook of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
      runbook: "quorumd explain LifecycleHookExpires"
  - alert: RebootOverdue
    expr: quorumd_reboot_required == 1
    for: 7d
    labels: {severity: ticket}
    annotations:
      summary: "{{ $labels.instance }} has needed a reboot for a week"
      runbook: "quorumd explain RebootOverdue"
