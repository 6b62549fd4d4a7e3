# Alerts of the group spillway-work: each fires once, and stays silent where it must not.
rule_files:
  - ../../../helm/spillway/files/alerts.yaml
evaluation_interval: 1m
tests:
  - name: SpillwayNoWorkers fires when jobs wait and no queue has a worker
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="thumbnails",state="ready"}
        values: 5x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-1",demand="thumbnails",state="ready"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-1",demand="thumbnails"}
        values: 0x30
      - series: spillway_demand_worker_deficit{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 3x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayNoWorkers",alertstate="firing",severity="critical",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: Jobs that are all held back raise no alert for workers
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="none",state="ready"}
        values: 5x30
      - series: spillway_demand_runnable_jobs{namespace="shop",pod="web-0",demand="none"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="none"}
        values: 0x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="few",state="ready"}
        values: 5x30
      - series: spillway_demand_runnable_jobs{namespace="shop",pod="web-0",demand="few"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="few"}
        values: 1x30
      - series: spillway_demand_worker_deficit{namespace="shop",pod="web-0",demand="few"}
        values: 2x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples: []
  - name: SpillwayNoWorkers is silent where nothing waits, and where the Demand is paused
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="idle",state="ready"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="idle"}
        values: 0x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="held",state="ready"}
        values: 5x30
      - series: spillway_demand_paused{namespace="shop",pod="web-0",demand="held"}
        values: 1x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="held"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m

  - name: SpillwayWorkerDeficit fires when jobs wait and one worker of three is there
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="thumbnails",state="ready"}
        values: 5x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 1x30
      - series: spillway_demand_worker_deficit{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 2x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayWorkerDeficit",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayWorkerDeficit is silent at rest, as when a Capability has scaled to nothing
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="thumbnails",state="ready"}
        values: 0x30
      - series: spillway_demand_workers{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x30
      - series: spillway_demand_worker_deficit{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 3x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m

  - name: SpillwayJobsWaitTooLong fires when the oldest job has waited for more than 5 minutes
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_oldest_ready_seconds{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0+60x30
      - series: spillway_demand_oldest_ready_seconds{namespace="shop",pod="web-1",demand="thumbnails"}
        values: 2x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayJobsWaitTooLong",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayJobsWaitTooLong is silent for a paused Demand, and at a wait of 4 minutes
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_oldest_ready_seconds{namespace="shop",pod="web-0",demand="held"}
        values: 0+60x30
      - series: spillway_demand_paused{namespace="shop",pod="web-0",demand="held"}
        values: 1x30
      - series: spillway_demand_oldest_ready_seconds{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 240x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayQueueNearlyFull fires by count, and by bytes where the count is small
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_pending_jobs{namespace="shop",pod="web-0",demand="many"}
        values: 8500x30
      - series: spillway_demand_max_pending_jobs{namespace="shop",pod="web-0",demand="many"}
        values: 10000x30
      - series: spillway_demand_pending_jobs{namespace="shop",pod="web-0",demand="large"}
        values: 20x30
      - series: spillway_demand_max_pending_jobs{namespace="shop",pod="web-0",demand="large"}
        values: 10000x30
      - series: spillway_demand_pending_bytes{namespace="shop",pod="web-0",demand="large"}
        values: 230000000x30
      - series: spillway_demand_max_pending_bytes{namespace="shop",pod="web-0",demand="large"}
        values: 268435456x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayQueueNearlyFull",alertstate="firing",severity="warning",
              namespace="shop",demand="many"}
            value: 1
          - labels: >-
              ALERTS{alertname="SpillwayQueueNearlyFull",alertstate="firing",severity="warning",
              namespace="shop",demand="large"}
            value: 1
  - name: SpillwayQueueNearlyFull fires when keys or dead jobs take 80 % of their room
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_room_used_share{namespace="shop",pod="web-0",demand="charges",room="keys"}
        values: 0.8x30
      - series: spillway_demand_room_used_share{namespace="shop",pod="web-0",demand="mails",room="dead"}
        values: 1x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayQueueNearlyFull",alertstate="firing",severity="warning",
              namespace="shop",demand="charges",room="keys"}
            value: 1
          - labels: >-
              ALERTS{alertname="SpillwayQueueNearlyFull",alertstate="firing",severity="warning",
              namespace="shop",demand="mails",room="dead"}
            value: 1
  - name: SpillwayQueueNearlyFull is silent below 80 % of a room, and after a redrive
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_room_used_share{namespace="shop",pod="web-0",demand="charges",room="keys"}
        values: 0.79x30
      - series: spillway_demand_room_used_share{namespace="shop",pod="web-0",demand="mails",room="dead"}
        values: 0.9x12 stale
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
  - name: SpillwayQueueNearlyFull is silent while a burst is worked off
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_pending_jobs{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 9500x8 100x20
      - series: spillway_demand_max_pending_jobs{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 10000x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayQueueRefusing fires when a full queue has refused jobs for 5 minutes
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs_refused_full_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x5 0+10x25
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayQueueRefusing",alertstate="firing",severity="critical",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayQueueRefusing is silent at bad input, and at refusals that are over
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs_refused_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0+10x30
      - series: spillway_demand_jobs_refused_full_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x5 50x25
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayKindUnknown fires while workers keep giving a kind back
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_unknown_kinds{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x5 1x25
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayKindUnknown",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayKindUnknown is silent during a rollout that brings the kind
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_unknown_kinds{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x5 1x10 0x15
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayDeadLetters fires when a job dies
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs_dead_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0x10 1x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayDeadLetters",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayDeadLetters is silent while dead jobs are only kept
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_jobs_dead_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 40x30
      - series: spillway_demand_jobs{namespace="shop",pod="web-0",demand="thumbnails",state="dead"}
        values: 40x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayQueueNotRedundant fires for a primary that is alone, and without a primary
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_primary{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 1x30
      - series: spillway_demand_redundant{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 1x5 0x25
      - series: spillway_demand_primary{namespace="shop",pod="job-0",demand="reports"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayQueueNotRedundant",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
          - labels: >-
              ALERTS{alertname="SpillwayQueueNotRedundant",alertstate="firing",severity="warning",
              namespace="shop",demand="reports"}
            value: 1
  - name: SpillwayQueueNotRedundant is silent while a rollout moves the backup
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_demand_primary{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 1x30
      - series: spillway_demand_primary{namespace="shop",pod="web-1",demand="thumbnails"}
        values: 0x30
      - series: spillway_demand_redundant{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 1x5 0x5 1x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 11m

  - name: SpillwayAttemptsFailing fires when a third of the attempts fail
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x40
      - series: spillway_demand_leases_granted_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0+30x40
      - series: spillway_demand_attempts_failed_total{namespace="shop",pod="web-0",demand="thumbnails"}
        values: 0+10x40
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayAttemptsFailing",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayAttemptsFailing is silent at one in ten, and at a few in all
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x40
      - series: spillway_demand_leases_granted_total{namespace="shop",pod="web-0",demand="busy"}
        values: 0+100x40
      - series: spillway_demand_attempts_failed_total{namespace="shop",pod="web-0",demand="busy"}
        values: 0+10x40
      - series: spillway_demand_leases_granted_total{namespace="shop",pod="web-0",demand="quiet"}
        values: 0x10 4x30
      - series: spillway_demand_attempts_failed_total{namespace="shop",pod="web-0",demand="quiet"}
        values: 0x10 4x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m

  - name: SpillwayBacklogTooLarge fires after 10 minutes
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_operator_backlog_too_large{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x4 1x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayBacklogTooLarge",alertstate="firing",severity="warning",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayBacklogTooLarge is silent if the workers catch up with a burst
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_operator_backlog_too_large{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x4 1x8 stale
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m

  - name: SpillwayQueueNodeLost fires after a minute
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_operator_queue_node_lost{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x4 1x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayQueueNodeLost",alertstate="firing",severity="critical",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayQueueNodeLost is silent if the node is back within a minute
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_operator_queue_node_lost{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x4 1x2 stale
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m

  - name: SpillwayPodWithoutDatabase fires after 5 minutes, and nothing critical does
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_demand_database_up{namespace="shop",pod="web-0",demand="mails"}
        values: 1x40
      - series: spillway_demand_database_up{namespace="shop",pod="migrate",demand="mails"}
        values: 0x40
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 6m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayPodWithoutDatabase",alertstate="firing",severity="warning",
              namespace="shop",demand="mails"}
            value: 1
  - name: SpillwayPodWithoutDatabase is silent during a short migration
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_demand_database_up{namespace="shop",pod="web-0",demand="mails"}
        values: 1x40
      - series: spillway_demand_database_up{namespace="shop",pod="migrate",demand="mails"}
        values: 0x40
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m

  - name: SpillwayDatabaseAway fires when no pod has used the database for a minute
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_demand_database_up{namespace="shop",pod="web-0",demand="mails"}
        values: 1x3 0x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayDatabaseAway",alertstate="firing",severity="critical",
              namespace="shop",demand="mails"}
            value: 1
  - name: SpillwayDatabaseAway fires if only the primary is affected
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_demand_database_up{namespace="shop",pod="web-0",demand="mails"}
        values: 1x24
      - series: spillway_demand_database_up{namespace="shop",pod="web-1",demand="mails"}
        values: 1x3 0x20
      - series: spillway_demand_primary{namespace="shop",pod="web-1",demand="mails"}
        values: 1x24
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayDatabaseAway",alertstate="firing",severity="critical",
              namespace="shop",demand="mails"}
            value: 1
  - name: SpillwayDatabaseAway is silent during a short failover of the database
    interval: 15s
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_demand_database_up{namespace="shop",pod="web-0",demand="mails"}
        values: 1x3 0x2 1x10
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m

  - name: SpillwayJobsLost fires for the first loss of a Demand
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x90
      - series: spillway_operator_jobs_lost{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x5 1400x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayJobsLost",alertstate="firing",severity="critical",
              namespace="shop",demand="thumbnails"}
            value: 1
  - name: SpillwayJobsLost is silent once the loss has left the status
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x90
      - series: spillway_operator_jobs_lost{namespace="shop",demand="thumbnails",job="o",instance="a"}
        values: _x5 1400x2 stale
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 10m
