# Alerts of the group spillway-sidecars: each fires once, and stays silent where it must not.
rule_files:
  - ../../../helm/spillway/files/alerts.yaml
evaluation_interval: 1m
tests:
  - name: SpillwayPodsWithoutSidecar fires for the namespace that has them
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_operator_pods_without_sidecar{namespace="shop",job="o",instance="a"}
        values: 3x30
      - series: spillway_operator_pods_without_sidecar{namespace="lab",job="o",instance="a"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayPodsWithoutSidecar",alertstate="firing",severity="warning",
              namespace="shop"}
            value: 1
  - name: SpillwayPodsWithoutSidecar is silent while a rollout replaces them
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_operator_pods_without_sidecar{namespace="shop",job="o",instance="a"}
        values: 3x8 0x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwayInjectionFailing fires when the webhook fails again and again, or is busy
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_operator_webhook_reviews_total{result="failed",job="o",instance="a"}
        values: 0x3 1+1x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="SpillwayInjectionFailing",alertstate="firing",severity="warning"}
            value: 1
  - name: SpillwayInjectionFailing fires at connections that give way to newer ones
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_operator_webhook_rejected_total{reason="connections",job="o",instance="a"}
        values: 0x3 1+9x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: ALERTS{alertname="SpillwayInjectionFailing",alertstate="firing",severity="warning"}
            value: 1
  - name: SpillwayInjectionFailing is silent at refusals in words, and at requests that are none
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_operator_webhook_reviews_total{result="refused",job="o",instance="a"}
        values: 0+5x30
      - series: spillway_operator_webhook_rejected_total{reason="malformed",job="o",instance="a"}
        values: 0+5x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwaySidecarsDetached fires when a sidecar has been away while somebody leads
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_attached{namespace="shop",pod="web-0"}
        values: 1x10 0x50
      - series: spillway_control_attached{namespace="shop",pod="web-1"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySidecarsDetached",alertstate="firing",severity="warning",
              namespace="shop"}
            value: 1
  - name: SpillwaySidecarsDetached leaves it to SpillwayNobodyLeads when nobody leads
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x10 0x50
      - series: spillway_control_attached{namespace="shop",pod="web-0"}
        values: 1x10 0x50
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayNobodyLeads",alertstate="firing",severity="critical",
              namespace="spillway-system"}
            value: 1
  - name: SpillwaySidecarsDetached is silent while other pods come and go
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_attached{namespace="shop",pod="job-0"}
        values: 0x1 1x20
      - series: spillway_control_attached{namespace="shop",pod="job-1"}
        values: _x20 0x1 1x20
      - series: spillway_control_attached{namespace="shop",pod="job-2"}
        values: _x33 0x2 1x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 35m

  # Times begin at 0 in these tests: 30 minutes after it a certificate that ends at 43200 has 11.5 hours left.
  - name: SpillwayCertificateNotRenewed fires below 12 hours, and without a certificate
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-0"}
        values: 43200x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="lab",pod="worker-0"}
        values: 0x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayCertificateNotRenewed",alertstate="firing",severity="warning",
              namespace="shop"}
            value: 1
          - labels: >-
              ALERTS{alertname="SpillwayCertificateNotRenewed",alertstate="firing",severity="warning",
              namespace="lab"}
            value: 1
  - name: SpillwayCertificateNotRenewed is silent above 12 hours, and for pods that have just begun
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-0"}
        values: 57600x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-1"}
        values: _x25 0x2 88000x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m

  - name: SpillwayCertificateNotRenewed fires 30 days before a certificate file expires, and no earlier
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_certificate_file_expiry_timestamp_seconds{namespace="shop",file="a.pem"}
        values: 2505600x60
      - series: spillway_certificate_file_expiry_timestamp_seconds{namespace="lab",file="b.pem"}
        values: 2678400x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayCertificateNotRenewed",alertstate="firing",severity="warning",
              namespace="shop"}
            value: 1

  - name: SpillwayCertificateEndsSoon fires below 4 hours
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-0"}
        values: 14400x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-1"}
        values: 86400x60
    promql_expr_test:
      - expr: ALERTS{alertname="SpillwayCertificateEndsSoon",alertstate="firing"}
        eval_time: 10m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayCertificateEndsSoon",alertstate="firing",severity="critical",
              namespace="shop"}
            value: 1
  - name: SpillwayCertificateEndsSoon is silent for a sidecar that has none yet
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_control_certificate_expiry_timestamp_seconds{namespace="shop",pod="web-0"}
        values: 0x60
    promql_expr_test:
      - expr: ALERTS{alertname="SpillwayCertificateEndsSoon",alertstate="firing"}
        eval_time: 10m

  - name: SpillwayPeersRefused fires when connections are refused again and again
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_peers_refused_total{namespace="shop",pod="web-0",code="CERTIFICATE_REFUSED"}
        values: 0+3x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayPeersRefused",alertstate="firing",severity="warning",
              namespace="shop",code="CERTIFICATE_REFUSED"}
            value: 1
  - name: SpillwayPeersRefused is silent at a few, as when pods are replaced
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_peers_refused_total{namespace="shop",pod="web-0",code="TLS_FAILED"}
        values: 0x10 8x50
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 30m

  - name: SpillwayApplicationNotAccepting fires for the pod whose program takes nothing
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_push_accepting{namespace="shop",pod="worker-0",capability="thumbnailer"}
        values: 0x60
      - series: spillway_push_accepting{namespace="shop",pod="worker-1",capability="thumbnailer"}
        values: 1x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwayApplicationNotAccepting",alertstate="firing",severity="warning",
              namespace="shop",capability="thumbnailer",pod="worker-0"}
            value: 1
  - name: SpillwayApplicationNotAccepting is silent while a program starts
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x60
      - series: spillway_push_accepting{namespace="shop",pod="worker-0",capability="thumbnailer"}
        values: 0x4 1x60
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m

  - name: SpillwaySessionsEvicted fires when full tables have evicted sessions for 10 minutes
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_tier_departures_total{namespace="shop",pod="web-0",tier="carts",reason="evict"}
        values: 0+10x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionsEvicted",alertstate="firing",severity="warning",
              namespace="shop",tier="carts"}
            value: 1
  - name: SpillwaySessionsEvicted is silent at sessions that end, and at evictions that are over
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_tier_departures_total{namespace="shop",pod="web-0",tier="carts",reason="expire"}
        values: 0+10x30
      - series: spillway_tier_departures_total{namespace="shop",pod="web-0",tier="carts",reason="evict"}
        values: 0x5 50x25
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m

  - name: SpillwaySessionsAway fires when one pod reaches nobody who keeps sessions
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_tier_away{namespace="shop",pod="web-0",tier="carts"}
        values: 1x30
      - series: spillway_tier_away{namespace="shop",pod="web-1",tier="carts"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionsAway",alertstate="firing",severity="critical",
              namespace="shop",tier="carts"}
            value: 1

  - name: SpillwaySessionsAway is silent while pods start
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_tier_away{namespace="shop",pod="web-0",tier="carts"}
        values: 1x1 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m

  - name: SpillwaySessionsWithoutPrimary fires when one pod is left
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 0x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 1024x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionsWithoutPrimary",alertstate="firing",severity="critical",
              namespace="shop",tier="carts"}
            value: 1

  - name: SpillwaySessionsWithoutPrimary is silent when one pod is cut off, or is not scraped
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 0x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 1024x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="carts-relief-1",tier="carts"}
        values: 500x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="carts-relief-1",tier="carts"}
        values: 0x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="carts-relief-2",tier="carts"}
        values: 524x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="carts-relief-2",tier="carts"}
        values: 0x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="users-relief-0",tier="users"}
        values: 340x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="users-relief-0",tier="users"}
        values: 0x30
      - series: spillway_relief_primary_partitions{namespace="shop",pod="users-relief-1",tier="users"}
        values: 340x30
      - series: spillway_relief_partitions_without_primary{namespace="shop",pod="users-relief-1",tier="users"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 5m

  - name: SpillwaySessionCopiesMissing fires when one of three lacks sessions, or is gone
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 1x30
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-1",tier="carts"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionCopiesMissing",alertstate="firing",severity="warning",
              namespace="shop",tier="carts"}
            value: 1

  - name: SpillwaySessionCopiesMissing is silent at a rolling restart, and where more pods copy
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 1x5 0x5 1x20
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-1",tier="carts"}
        values: 1x10 0x5 1x15
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-2",tier="carts"}
        values: 1x30
      - series: spillway_relief_whole{namespace="shop",pod="carts-relief-3",tier="carts"}
        values: 0x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m

  - name: SpillwaySessionStorageNearlyFull fires above 90 %
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_sessions{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 95x30
      - series: spillway_relief_capacity{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 100x30
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionStorageNearlyFull",alertstate="firing",severity="warning",
              namespace="shop",tier="carts"}
            value: 1

  - name: SpillwaySessionStorageNearlyFull is silent below, and where there are none
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x30
      - series: spillway_relief_sessions{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 0x10 80x20
      - series: spillway_relief_capacity{namespace="shop",pod="carts-relief-0",tier="carts"}
        values: 0x10 100x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m

  - name: SpillwaySessionsLost fires for the first loss of a SessionTier
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x90
      - series: spillway_operator_sessions_lost{namespace="shop",tier="carts",job="o",instance="a"}
        values: _x5 2053x20
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - labels: >-
              ALERTS{alertname="SpillwaySessionsLost",alertstate="firing",severity="critical",
              namespace="shop",tier="carts"}
            value: 1
  - name: SpillwaySessionsLost is silent an hour later
    interval: 1m
    input_series:
      - series: leader_election_master_status{name="spillway-operator",namespace="spillway-system",job="o",instance="a"}
        values: 1x90
      - series: spillway_operator_sessions_lost{namespace="shop",tier="carts",job="o",instance="a"}
        values: _x5 2053x59 stale
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 67m
