# Written by TestRecord in test/fleets/faults, from real agents and real faults. The last values continue for an hour.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
- name: the leader's instance is replaced
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0x12 1 0x724'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0x11 1 0x725'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '1x11 0x1 1x724'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x11 1 0x725'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1x11 0 1x725'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="at-risk"}', values: '_x2 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="degraded"}', values: '_x2 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="down"}', values: '_x2 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="ok"}', values: '_x2 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="unknown"}', values: '_x2 0x736'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="EtcdUnresponsive"}', values: '_x12 1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1x11 stale 1x725'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1x1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node4",action="none",concern="election",reason="HasLeader"}', values: '_x2 1x736'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node4"}', values: '_x2 0x736'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 5 10 15 20 25 30 35 40 45 50 55 61 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '1 5 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '1 5 10 15 20 25 30 35 40 45 50 55 63 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node4"}', values: '_x2 10 15 20 25 30 35 40 45 50 55 63 65 70 75 80 85+5x720'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node4"}', values: '_x2 0x736'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1x1 stale'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node4"}', values: '_x2 1x736'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 10m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 45m0s
    exp_samples: []
- name: a machine of three is lost, and the group launches no instances
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0x1 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '1x1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x1 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1x1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 5 10 14 20 25 30 34 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 5 10 15 20 25 29 34 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_warning{job="quorumd",instance="node1",name="VoterCountMismatch"}', values: '_x2 1x736'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1 stale'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 5m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="EtcdAtRisk"}', value: 1}
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 45m0s
    exp_samples:
    - {labels: '{alertname="EtcdAtRisk"}', value: 1}
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
- name: a machine of five is lost, and the group launches no instances
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '1x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '1 0 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '0 1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="degraded"}', values: '0x1 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="ok"}', values: '1x1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node4",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node5",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node5",state="degraded"}', values: '1x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node5",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node5",state="ok"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node5",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node4",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node5",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node4"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node5"}', values: '0x738'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 5 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 6 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node4"}', values: '0 6 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node5"}', values: '1 7 10 15 20 24 30 34 39 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node4"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node5"}', values: '0x738'}
  - {series: 'quorumd_warning{job="quorumd",instance="node1",name="VoterCountMismatch"}', values: '_x2 1x736'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1 stale'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node4"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node5"}', values: '1x738'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 45m0s
    exp_samples:
    - {labels: '{alertname="EtcdDegraded"}', value: 1}
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
- name: two machines of three lose power
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0x1 1 0x735'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0x2 1x735'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1x1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="AgentsUnreachable"}', values: '_x3 1x735'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1x2 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 5 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0 stale'}
  - {series: 'quorumd_warning{job="quorumd",instance="node2",name="NoLeader"}', values: '_x7 1x731'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1 0x737'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1 0x737'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1m30s
    exp_samples:
    - {labels: '{alertname="EtcdDown"}', value: 1}
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="EtcdDown"}', value: 1}
    - {labels: '{alertname="QuorumdDown"}', value: 1}
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
- name: an agent hangs
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0x14 1 0x722'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0x11 1 0x725'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1x11 0 1x1 0 1x722'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 7 12 16 21 27 32 36 41 47 51 57 63 67 72 76 82 87+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 7 12 16 21 26 31 37 42 48 51 58 63 67 71 77 82 88+5x720'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1 0x737'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 2m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="QuorumdDown"}', value: 1}
- name: the terminate hook is deleted
  interval: 5s
  input_series:
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '1x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0 stale 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0 stale 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0 stale 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1 stale 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0 stale 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1 stale 1x736'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0 stale 0x736'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 5 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 stale 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 5 10 15 20 25 30 35 40 45 50 56 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0x738'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0 stale 0x736'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_warning{job="quorumd",instance="node2",name="NoTerminateHook"}', values: '_x2 1x736'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1x738'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1 0 1x736'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 1m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="QuorumdWarning"}', value: 1}
- name: a group without backups is scaled to zero
  interval: 5s
  input_series:
  - {series: 'quorumd_advises_wait{job="quorumd",instance="node1"}', values: '0x1 stale'}
  - {series: 'quorumd_advises_wait{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_advises_wait{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="at-risk"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="degraded"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="down"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="ok"}', values: '1x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node1",state="unknown"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="at-risk"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="degraded"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="down"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="ok"}', values: '1x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node2",state="unknown"}', values: '0x1 stale'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="at-risk"}', values: '0x1 1x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="degraded"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="down"}', values: '0x738'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="ok"}', values: '1x1 0x736'}
  - {series: 'quorumd_cluster_state{job="quorumd",instance="node3",state="unknown"}', values: '0x738'}
  - {series: 'quorumd_data_went_back{job="quorumd",instance="node1"}', values: '0x1 stale'}
  - {series: 'quorumd_data_went_back{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_data_went_back{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node1",action="none",concern="election",reason="HasLeader"}', values: '1x1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node2",action="none",concern="election",reason="HasLeader"}', values: '1x1 stale'}
  - {series: 'quorumd_decision_info{job="quorumd",instance="node3",action="none",concern="election",reason="HasLeader"}', values: '1x738'}
  - {series: 'quorumd_etcd_db_full_in_seconds{job="quorumd",instance="node2"}', values: '1.298071e+06 2.585959e+06 stale'}
  - {series: 'quorumd_etcd_db_full_in_seconds{job="quorumd",instance="node3"}', values: '_x2 2.656105e+06 1.939292e+06 1.550956e+06 3.771704e+06 7.917042e+06 stale _x2 7.865112e+06 7.861601e+06 7.825575e+06 1.0501223e+07 stale _x1 7.838011e+06 7.792096e+06x721'}
  - {series: 'quorumd_etcd_recent_exits{job="quorumd",instance="node1"}', values: '0x1 stale'}
  - {series: 'quorumd_etcd_recent_exits{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_etcd_recent_exits{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node1"}', values: '0x1 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_hook_deadline_seconds{job="quorumd",instance="node3"}', values: '0x1 595 590 585 580 575 570 565 560 555 550 545 540 535 530 525 520x721'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node1"}', values: '0 4 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node2"}', values: '0 4 stale'}
  - {series: 'quorumd_last_pass_timestamp_seconds{job="quorumd",instance="node3"}', values: '0 4 10 15 20 25 30 35 40 45 50 55 60 65 70 75 80 85+5x720'}
  - {series: 'quorumd_quorum_size{job="quorumd",instance="node1"}', values: '2x1 stale'}
  - {series: 'quorumd_quorum_size{job="quorumd",instance="node2"}', values: '2x1 stale'}
  - {series: 'quorumd_quorum_size{job="quorumd",instance="node3"}', values: '2x1 1x736'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node1"}', values: '0x1 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node2"}', values: '0x1 stale'}
  - {series: 'quorumd_reboot_required{job="quorumd",instance="node3"}', values: '0x738'}
  - {series: 'quorumd_voters_healthy{job="quorumd",instance="node1"}', values: '3x1 stale'}
  - {series: 'quorumd_voters_healthy{job="quorumd",instance="node2"}', values: '3x1 stale'}
  - {series: 'quorumd_voters_healthy{job="quorumd",instance="node3"}', values: '3x1 1x736'}
  - {series: 'up{job="quorumd",instance="node1"}', values: '1x1 stale'}
  - {series: 'up{job="quorumd",instance="node2"}', values: '1x1 stale'}
  - {series: 'up{job="quorumd",instance="node3"}', values: '1x738'}
  promql_expr_test:
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 5m0s
    exp_samples: []
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 15m0s
    exp_samples:
    - {labels: '{alertname="EtcdAtRisk"}', value: 1}
  - expr: group by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 45m0s
    exp_samples:
    - {labels: '{alertname="EtcdAtRisk"}', value: 1}
