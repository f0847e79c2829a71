# Alerting rules for Prometheus. For each alert, `quorumd explain ALERT` shows what to do.
# docs/metrics.md describes the labels.
groups:
- name: quorumd
  rules:
  # The alerts share these series, so keep all rules in one group, and in this order.

  # Each cluster that should have agents. Discovery drops terminated instances, so a cluster counts for a day
  # after its last target, and for as long as the job has no target at all.
  - record: quorumd:cluster_expected
    expr: >-
      group by (job, cluster) (last_over_time(up{job="quorumd"}[1d]) or quorumd_cluster_state)
      or quorumd:cluster_expected{job="quorumd"} and on () absent(up{job="quorumd"})
  # The state that each agent reports. An old "ok" would hide an outage, so a stalled agent does not count.
  # A worker probes only once a minute, so it counts only if no member's agent responds.
  - record: quorumd:agent_state
    expr: >-
      quorumd_cluster_state == 1
      unless on (job, cluster, instance) (
        time() - quorumd_last_pass_timestamp_seconds > 60 and idelta(quorumd_last_pass_timestamp_seconds[3m]) == 0
      )
      unless on (job, cluster, instance) (
        quorumd_decision_info{reason="Worker"} and on (job, cluster) quorumd_decision_info{concern="join",reason!="Worker"}
      )
  # One successful read proves a quorum, whatever a cut-off node reports.
  - record: quorumd:cluster_serves
    expr: group by (job, cluster) (quorumd:agent_state{state=~"ok|degraded|at-risk"})
  # The first start of the cluster is over.
  - record: quorumd:cluster_has_served
    expr: max by (job, cluster) (max_over_time(quorumd_cluster_state{state=~"ok|degraded|at-risk"}[1d])) == 1
  # No agent knows the state. A page that fires then keeps firing, because nothing shows that its cause has ended.
  - record: quorumd:cluster_unknown
    expr: quorumd:cluster_expected unless on (job, cluster) quorumd:agent_state{state!="unknown"}
  # Since when the cluster is at risk. A node that reaches only a minority does not count if another one reaches more.
  - record: quorumd:cluster_at_risk_since
    expr: >-
      (quorumd:cluster_at_risk_since or quorumd:cluster_expected * time())
      and on (job, cluster) (
        quorumd:agent_state{state="at-risk"}
        unless on (job, cluster, instance) (
          quorumd_voters_healthy < quorumd_quorum_size
          and on (job, cluster) (quorumd_voters_healthy >= quorumd_quorum_size and on (job, cluster, instance) quorumd:agent_state)
        )
      )

  - alert: EtcdDown
    # The wait for the first leader is no outage. After the loss of all nodes, the new ones report ClusterMissing,
    # and the state unknown. The alert ends only when an agent sees etcd work.
    # If etcd keeps crashing, the quorum returns between two crashes. The last part holds the alert then. It needs
    # more than 30 seconds of outages within five minutes, so a single election is not enough.
    expr: >-
      group by (job, cluster) (
        quorumd:agent_state{state="down"}
          unless on (job, cluster, instance) (quorumd_advises_wait == 1 unless on (job, cluster) quorumd:cluster_has_served)
        or quorumd_decision_info{reason="ClusterMissing"} == 1 and on (job, cluster) quorumd:cluster_has_served
        or ALERTS{alertname="EtcdDown",alertstate="firing"} and on (job, cluster) quorumd:cluster_expected
      ) unless quorumd:cluster_serves
      or (
        max by (job, cluster) (avg_over_time(quorumd_cluster_state{state="down"}[5m])) > 0.1
        and max by (job, cluster) (quorumd_etcd_recent_exits >= 3 and ignoring (cause) time() - quorumd_etcd_last_exit_timestamp_seconds < 300)
        unless on (job, cluster) sum without (state) (avg_over_time(quorumd_cluster_state{state=~"ok|degraded|at-risk"}[5m])) > 0.9
      )
    for: 30s # an election takes a second or two
    labels: {severity: page}
    annotations:
      summary: "etcd accepts no writes"
      runbook: "quorumd explain EtcdDown"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"
  - alert: EtcdAtRisk
    # With "for", this pages after 10 minutes, unless all agents that see the risk advise to wait. Older agents export
    # no advice, and leave that judgement to the others. One wait can follow another, so it pages after an hour in any case.
    expr: >-
      time() - quorumd:cluster_at_risk_since >= 7 * 60
        unless min by (job, cluster) (quorumd_advises_wait and on (job, cluster, instance) quorumd:agent_state{state="at-risk"}) == 1
      or time() - quorumd:cluster_at_risk_since >= 57 * 60
      or group by (job, cluster) (ALERTS{alertname="EtcdAtRisk",alertstate="firing"})
        and (quorumd:cluster_at_risk_since or quorumd:cluster_unknown)
    for: 3m # a member that returns can need a moment to find its leader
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
    # This pages for each possible outage that EtcdDown does not report. The parts are, in this order:
    # 1. A cluster that has served counts once the rules have run for a minute, because a restarted Prometheus must scrape first.
    # 2. A first start has 5 minutes, or 30 while an agent advises to wait.
    # 3. An agent sees etcd work. Its report must be recent, because the last one of a dropped target stays for two more
    #    intervals. After two minutes without such a report, the next one counts 30 seconds late. Otherwise an outage of
    #    three minutes can last for only one evaluation, because Prometheus scrapes each agent at another second.
    expr: >-
      quorumd:cluster_expected and last_over_time(quorumd:cluster_expected[90s] offset 1m)
      and on (job, cluster) (
        quorumd:cluster_has_served
        or quorumd:cluster_expected offset 4m15s unless on (job, cluster) quorumd_advises_wait == 1
        or quorumd:cluster_expected offset 29m
        or ALERTS{alertname="EtcdStateUnknown",alertstate="firing"}
      )
      unless (
        quorumd:cluster_serves
        and on (job, cluster) max_over_time(quorumd_cluster_state{state=~"ok|degraded|at-risk"}[80s]) == 1
        and on (job, cluster) max_over_time(quorumd_cluster_state{state=~"ok|degraded|at-risk"}[125s] offset 30s) == 1
      )
      unless on (job, cluster) ALERTS{alertname="EtcdDown",alertstate="firing"}
    for: 55s # the second evaluation at an interval of a minute, so one failed scrape is not enough
    labels: {severity: page}
    annotations:
      summary: "no agent knows whether etcd works"
      runbook: "quorumd explain EtcdStateUnknown"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#the-state-is-unknown"
  - alert: EtcdRestartsExhausted
    expr: >-
      max by (job, cluster) (quorumd_decision_info{reason="AttemptsExhausted"}) == 1
      or group by (job, cluster) (ALERTS{alertname="EtcdRestartsExhausted",alertstate="firing"}) and quorumd:cluster_unknown
    labels: {severity: page}
    annotations:
      summary: "restarts did not help, and the agents do not restart etcd again"
      runbook: "quorumd explain EtcdRestartsExhausted"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#no-leader"
  - alert: EtcdRecovered
    # The range holds the alert while agents restart. One node that knows of the acceptance ends it.
    expr: >-
      min by (job, cluster, lost_cluster) (last_over_time(quorumd_recovery_open[15m])) == 1
      or group by (job, cluster, lost_cluster) (ALERTS{alertname="EtcdRecovered",alertstate="firing"}) and on (job, cluster) quorumd:cluster_unknown
    labels: {severity: page}
    annotations:
      summary: "etcd was recovered, and acknowledged writes may be missing"
      runbook: "quorumd explain EtcdRecovered"
      runbook_url: "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md#after-a-recovery"
  - alert: EtcdDataWentBack
    expr: >-
      max by (job, cluster) (quorumd_data_went_back) == 1
      or group by (job, cluster) (ALERTS{alertname="EtcdDataWentBack",alertstate="firing"}) and quorumd:cluster_unknown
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
      or min by (job, cluster) (last_over_time(quorumd_etcd_db_full_in_seconds[1d]))
      and group by (job, cluster) (ALERTS{alertname="EtcdFillsUp",alertstate="firing"}) and quorumd:cluster_unknown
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
  - alert: RestoreTestOverdue
    # Each node reports the test of its own store. A test that fails also causes QuorumdWarning.
    expr: time() - min by (job, cluster) (quorumd_restore_test_passed_timestamp_seconds) > 48 * 3600
    for: 3h # the first test of a large database takes a while
    labels: {severity: ticket}
    annotations:
      summary: "no test has shown for two days that the backups of etcd can be restored"
      runbook: "quorumd explain RestoreTestOverdue"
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
  - alert: QuorumdNoTargets
    expr: absent(up{job="quorumd"})
    for: 5m
    labels: {severity: ticket}
    annotations:
      summary: "Prometheus finds no agent, so it cannot monitor etcd"
      runbook: "quorumd explain QuorumdNoTargets"
  - alert: QuorumdStalled
    # The age counts at the scrape. By the evaluation, a sample can be a minute older, or that of a dropped target.
    expr: timestamp(quorumd_last_pass_timestamp_seconds) - quorumd_last_pass_timestamp_seconds > 60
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
