# Run with: promtool test rules alerts_test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: RivvenNoLeader
    # The leader fails, and no other node can be elected.
    interval: 1m
    input_series:
      - series: 'rivven_raft_leader{job="rivven",instance="n1",group="meta"}'
        values: '1 1 0x10'
      - series: 'rivven_raft_leader{job="rivven",instance="n2",group="meta"}'
        values: '0x12'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenNoLeader",alertstate="firing",severity="critical",job="rivven"}'
            value: 1
  - name: RivvenNodeDown
    # Kubernetes' discovery gives all pods one job.
    interval: 1m
    input_series:
      - series: 'up{job="pods",instance="n1"}'
        values: '1 0x20'
      - series: 'rivven_build_info{job="pods",instance="n1",version="1"}'
        values: '1 stale'
      - series: 'up{job="pods",instance="x"}'
        values: '1 0x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenNodeDown",alertstate="firing",severity="warning",job="pods",instance="n1"}'
            value: 1
  - name: RivvenNodeDown
    # A restart of less than two minutes is no alert.
    interval: 1m
    input_series:
      - series: 'up{job="rivven",instance="n1"}'
        values: '1 0 1 1 0x10'
      - series: 'up{job="other",instance="x"}'
        values: '0x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 7m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenNodeDown",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenNodeIsolated
    interval: 1m
    input_series:
      - series: 'rivven_swim_isolated{job="rivven",instance="n1"}'
        values: '0 1x10'
      - series: 'rivven_swim_isolated{job="rivven",instance="n2"}'
        values: '0x10'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenNodeIsolated",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenVotersMissing
    # Only the leader counts the missing voters.
    interval: 1m
    input_series:
      - series: 'rivven_raft_autopilot_voters_missing{job="rivven",instance="n1",group="meta"}'
        values: '1x20'
      - series: 'rivven_raft_autopilot_voters_missing{job="rivven",instance="n2",group="meta"}'
        values: '0x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenVotersMissing",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenLeaderUnstable
    interval: 1m
    input_series:
      - series: 'rivven_raft_term{job="rivven",instance="n1",group="meta"}'
        values: '1x10 2+1x10'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenLeaderUnstable",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenVersionsDiffer
    # An upgrade may take a while.
    interval: 1m
    input_series:
      - series: 'rivven_build_info{job="rivven",instance="n1",version="v1.0.0",go_version="go1.26"}'
        values: '1x500'
      - series: 'rivven_build_info{job="rivven",instance="n2",version="v1.1.0",go_version="go1.26"}'
        values: '1x500'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1h
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 7h
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenVersionsDiffer",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenCertificateExpires
    # It expires after 22 days: a normal renewal is overdue by 8.
    interval: 1m
    input_series:
      - series: 'rivven_certificate_expiry_timestamp_seconds{job="rivven",instance="n1"}'
        values: '1900800x3000'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12h
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25h
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenCertificateExpires",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenReplicaHalted
    # Of the metadata and of a kind.
    interval: 1m
    input_series:
      - series: 'rivven_raft_halted{job="rivven",instance="n1",group="meta"}'
        values: '0 1x5'
      - series: 'rivven_raft_hosted_groups_halted{job="rivven",instance="n1"}'
        values: '0x6'
      - series: 'rivven_raft_halted{job="rivven",instance="n2",group="meta"}'
        values: '0x6'
      - series: 'rivven_raft_hosted_groups_halted{job="rivven",instance="n2"}'
        values: '0 0 0 2x3'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 0m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenReplicaHalted",alertstate="firing",severity="critical",job="rivven",instance="n1"}'
            value: 1
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenReplicaHalted",alertstate="firing",severity="critical",job="rivven",instance="n1"}'
            value: 1
          - labels: 'ALERTS{alertname="RivvenReplicaHalted",alertstate="firing",severity="critical",job="rivven",instance="n2"}'
            value: 1
  - name: RivvenStateDiffers
    interval: 1m
    input_series:
      - series: 'rivven_raft_state_differences_total{job="rivven",instance="n1",group="meta"}'
        values: '0 0 1x5'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenStateDiffers",alertstate="firing",severity="critical",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenDiskFull
    interval: 1m
    input_series:
      - series: 'rivven_store_errors_total{job="rivven",instance="n1",reason="no_space"}'
        values: '0 0 1x20'
      - series: 'rivven_store_errors_total{job="rivven",instance="n2",reason="busy"}'
        values: '0+10x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenDiskFull",alertstate="firing",severity="critical",job="rivven",instance="n1"}'
            value: 1
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples: []
  - name: RivvenDiskFull after the producers have given up
    interval: 1m
    input_series:
      - series: 'rivven_topic_disk_full{job="rivven",instance="n1"}'
        values: '0 1x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenDiskFull",alertstate="firing",severity="critical",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenPartitionsLost
    # Only the controller reports them.
    interval: 1m
    input_series:
      - series: 'rivven_ring_kind_partitions_lost{job="rivven",instance="n1"}'
        values: '0 4x10'
      - series: 'rivven_ring_kind_partitions_lost{job="rivven",instance="n2"}'
        values: '0x10'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenPartitionsLost",alertstate="firing",severity="critical",job="rivven"}'
            value: 1
  - name: RivvenGroupsLeaderless
    interval: 1m
    input_series:
      - series: 'rivven_health_groups{job="rivven",instance="n1",state="leaderless"}'
        values: '0 1x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenGroupsLeaderless",alertstate="firing",severity="critical",job="rivven"}'
            value: 1
  - name: RivvenGroupsUnderReplicated
    interval: 1m
    input_series:
      - series: 'rivven_health_groups{job="rivven",instance="n1",state="under_replicated"}'
        values: '0 1x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 17m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenGroupsUnderReplicated",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenOrdinaryActorsFailing
    interval: 1m
    input_series:
      - series: 'rivven_health_findings{job="rivven",instance="n1",cause="actors_failing"}'
        values: '0 1 0x5'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenOrdinaryActorsFailing",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenPartitionsStuck
    interval: 1m
    input_series:
      - series: 'rivven_ring_partitions_stuck{job="rivven",instance="n1"}'
        values: '0 4x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 9m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenPartitionsStuck",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenDiskSlow
    # N1 takes 250 ms for one sync in ten, n2 never more than 100 ms.
    interval: 1m
    input_series:
      - series: 'rivven_store_fsync_seconds_bucket{job="rivven",instance="n1",le="0.1"}'
        values: '0+90x40'
      - series: 'rivven_store_fsync_seconds_bucket{job="rivven",instance="n1",le="0.25"}'
        values: '0+100x40'
      - series: 'rivven_store_fsync_seconds_bucket{job="rivven",instance="n1",le="+Inf"}'
        values: '0+100x40'
      - series: 'rivven_store_fsync_seconds_bucket{job="rivven",instance="n2",le="0.1"}'
        values: '0+100x40'
      - series: 'rivven_store_fsync_seconds_bucket{job="rivven",instance="n2",le="+Inf"}'
        values: '0+100x40'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenDiskSlow",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenCommitsSlow
    interval: 1m
    input_series:
      - series: 'rivven_raft_commit_seconds_bucket{job="rivven",instance="n1",group="meta",le="0.5"}'
        values: '0+90x40'
      - series: 'rivven_raft_commit_seconds_bucket{job="rivven",instance="n1",group="meta",le="1"}'
        values: '0+100x40'
      - series: 'rivven_raft_commit_seconds_bucket{job="rivven",instance="n1",group="meta",le="+Inf"}'
        values: '0+100x40'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenCommitsSlow",alertstate="firing",severity="warning",job="rivven",group="meta"}'
            value: 1
  - name: RivvenBudgetRunningOut
    interval: 1m
    input_series:
      - series: 'rivven_budget_used_bytes{job="rivven",instance="n1",budget="state"}'
        values: '79x10 80x20'
      - series: 'rivven_budget_limit_bytes{job="rivven",instance="n1",budget="state"}'
        values: '100x30'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenBudgetRunningOut",alertstate="firing",severity="warning",job="rivven",instance="n1",budget="state"}'
            value: 1
  - name: RivvenGrowthRefused
    interval: 1m
    input_series:
      - series: 'rivven_budget_refused_total{job="rivven",instance="n1"}'
        values: '0x10 1+1x20'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenGrowthRefused",alertstate="firing",severity="critical",job="rivven"}'
            value: 1
  - name: RivvenMessagesDropped
    # Messages to a node that is down are no alert.
    interval: 1m
    input_series:
      - series: 'rivven_remote_dropped_messages_total{job="rivven",instance="n1",class="bulk",reason="queue_full"}'
        values: '0+600x40'
      - series: 'rivven_remote_dropped_messages_total{job="rivven",instance="n2",class="control",reason="unreachable"}'
        values: '0+600x40'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenMessagesDropped",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenRequestsFailing
    # Health checks that fail are no alert.
    interval: 1m
    input_series:
      - series: 'rivven_admin_requests_total{job="rivven",instance="n1",route="PUT /v1/config/{key...}",status="200"}'
        values: '0+60x40'
      - series: 'rivven_admin_requests_total{job="rivven",instance="n1",route="GET /readyz",status="503"}'
        values: '0+60x40'
      - series: 'rivven_admin_requests_total{job="rivven",instance="n1",route="PUT /v1/config/{key...}",status="503"}'
        values: '0x10 0+6x30'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenRequestsFailing",alertstate="firing",severity="warning",job="rivven"}'
            value: 1
  - name: RivvenActorsFailing
    interval: 1m
    input_series:
      - series: 'rivven_actor_failures_total{job="rivven",instance="n1"}'
        values: '0x5 0+2x10'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenActorsFailing",alertstate="firing",severity="warning",job="rivven",instance="n1"}'
            value: 1
  - name: RivvenRunsFailing
    interval: 1m
    input_series:
      - series: 'rivven_workflow_runs_ended_total{job="rivven",instance="n1",kind="checkout",outcome="completed"}'
        values: '0+60x60'
      - series: 'rivven_workflow_runs_ended_total{job="rivven",instance="n2",kind="checkout",outcome="failed"}'
        values: '0+3x60'
      - series: 'rivven_workflow_runs_ended_total{job="rivven",instance="n1",kind="nightly",outcome="failed"}'
        values: '0x20 1x40'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenRunsFailing",alertstate="firing",severity="warning",job="rivven",kind="nightly"}'
            value: 1
  - name: RivvenKafkaGroupFallsBehind
    interval: 1m
    input_series:
      - series: 'rivven_kafka_group_lag_events{job="rivven",instance="n1",group="billing"}'
        values: '0+500x60'
      - series: 'rivven_kafka_group_lag_events{job="rivven",instance="n1",group="backfill"}'
        values: '900000-500x60'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenKafkaGroupFallsBehind",alertstate="firing",severity="warning",job="rivven",group="billing"}'
            value: 1
  - name: RivvenKafkaClientsRefused
    interval: 1m
    input_series:
      - series: 'rivven_kafka_refusals_total{job="rivven",instance="n1",reason="forbidden"}'
        values: '0+60x30'
      - series: 'rivven_kafka_refusals_total{job="rivven",instance="n1",reason="idle"}'
        values: '0+60x30'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples: []
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="RivvenKafkaClientsRefused",alertstate="firing",severity="warning",job="rivven",reason="forbidden"}'
            value: 1
