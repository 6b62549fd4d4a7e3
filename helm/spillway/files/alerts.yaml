# Alerts of Spillway, a Prometheus rule file: `promtool check rules` reads it as it is. The chart makes a
# PrometheusRule of it and puts its value `monitoring.runbookBaseUrl` in the place of `docs/runbooks`; without that
# value it leaves `runbook_url` out.
# Every alert has a page there and is made to fire in test/chart/alerts/.
#
# `namespace` and `pod` are the labels that a scrape adds. Where an expression is about the operator it is joined to
# `leader_election_master_status` by `job` and `instance`: other operators use the same names of metrics.
groups:
  - name: spillway-operator
    rules:
      - alert: SpillwayOperatorDown
        expr: absent(leader_election_master_status{name="spillway-operator"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The operator of Spillway is not running, or Prometheus cannot read its metrics.
          description: >-
            There have been no metrics of the operator for 5 minutes. Running pods continue. New pods do not become
            ready, changes of Demands and Capabilities have no effect, and nothing is scaled. After 16 hours, the
            first certificates of sidecars expire.
          runbook_url: docs/runbooks/operator-down.md

      - alert: SpillwayNobodyLeads
        expr: max by (namespace) (leader_election_master_status{name="spillway-operator"}) == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Operators of Spillway run, but none of them is the leader.
          description: >-
            No operator in namespace {{ $labels.namespace }} has held the Lease spillway-operator for 2 minutes. A
            change of the leader takes at most 22 seconds. Until there is a leader, changes have no effect and new
            sidecars get no settings.
          runbook_url: docs/runbooks/nobody-leads.md

      - alert: SpillwayReconcileErrors
        expr: >-
          sum by (controller) (
            rate(controller_runtime_reconcile_errors_total[10m])
            and on (job, instance) leader_election_master_status{name="spillway-operator"}
          ) > 0.02
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator of Spillway gets errors when it works on resources.
          description: >-
            The controller {{ $labels.controller }} fails {{ $value | humanize }} times a second. The alert fires
            above 0.02, which is 12 times in 10 minutes. The operator tries again, after up to 16 minutes.
          runbook_url: docs/runbooks/reconcile-errors.md

      - alert: SpillwayApiServerErrors
        expr: >-
          sum(
            rate(rest_client_requests_total{code=~"<error>|429|5.."}[5m])
            and on (job, instance) leader_election_master_status{name="spillway-operator"}
          )
          /
          sum(
            rate(rest_client_requests_total[5m])
            and on (job, instance) leader_election_master_status{name="spillway-operator"}
          ) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The API server does not answer the operator of Spillway, or answers with errors.
          description: >-
            {{ $value | humanizePercentage }} of the operator's requests to the API server had no answer, or the
            status 429 or 5xx. The alert fires above 10%. The operator sends them again, so everything takes longer.
            If it cannot renew its Lease for 10 seconds, it stops leading.
          runbook_url: docs/runbooks/api-server-errors.md

      - alert: SpillwayPermissionMissing
        expr: >-
          sum by (code, method) (
            increase(rest_client_requests_total{code=~"401|403"}[15m])
            and on (job, instance) leader_election_master_status{name="spillway-operator"}
          ) > 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The API server refuses requests of the operator of Spillway.
          description: >-
            {{ $value | humanize }} requests {{ $labels.method }} of the operator were answered with
            {{ $labels.code }} in the last 15 minutes. The alert fires above 3. A role, a binding or an admission
            policy belongs to another version.
          runbook_url: docs/runbooks/permission-missing.md

      - alert: SpillwayWatchFailing
        expr: >-
          sum by (name) (
            increase(reflector_failures_total[15m])
            and on (job, instance) leader_election_master_status{name="spillway-operator"}
          ) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The operator of Spillway gets no news from the API server.
          description: >-
            Lists and watches of {{ $labels.name }} failed {{ $value | humanize }} times in the last 15 minutes. The
            alert fires above 5. The operator works with old data.
          runbook_url: docs/runbooks/watch-failing.md

      - alert: SpillwayNamespaceFull
        expr: max by (full_namespace) (reflector_namespace_full) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The operator of Spillway has stopped working in a namespace.
          description: >-
            The resources and pods of {{ $labels.full_namespace }} exceed their share of the operator's memory
            (operator.namespaceQuotaPercent, 12.5 % by default). New pods there get no configuration.
          runbook_url: docs/runbooks/namespace-full.md

      - alert: SpillwayConfigurationNotApplied
        expr: max(spillway_operator_control_unacknowledged_resources) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Sidecars do not use the latest settings.
          description: >-
            For 15 minutes, at least one sidecar has not confirmed the latest version of a Demand, Capability or
            SessionTier that selects it. {{ $value | humanize }} confirmations are missing now. These sidecars use an
            older version.
          runbook_url: docs/runbooks/configuration-not-applied.md

      - alert: SpillwaySidecarsRefused
        expr: >-
          sum by (code) (
            increase(spillway_operator_control_refusals_total{
              code!~"NOT_LEADER|STOPPING|REPLACED|POD_DELETED|TOKEN_EXPIRED|NOT_SELECTED"
            }[15m])
          ) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator of Spillway refuses sidecars.
          description: >-
            The operator sent {{ $value | humanize }} errors {{ $labels.code }} to sidecars in the last 15 minutes.
            The alert fires above 10. Refused sidecars keep their last settings. New ones have none.
          runbook_url: docs/runbooks/sidecars-refused.md

      - alert: SpillwayAuthorityEndsSoon
        expr: min(spillway_operator_authority_expiry_timestamp_seconds) - time() < 60 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: The certificate authority of Spillway expires soon.
          description: >-
            The authority that signs the certificates of sidecars expires in {{ $value | humanizeDuration }}. The
            leader should replace it when 125 of its 365 days are left. With less than 60 days left, something
            prevents that.
          runbook_url: docs/runbooks/authority-ends-soon.md

  - name: spillway-sidecars
    rules:
      - alert: SpillwayPodsWithoutSidecar
        expr: max by (namespace) (spillway_operator_pods_without_sidecar) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Pods that should have a sidecar have none.
          description: >-
            {{ $value | humanize }} pods in namespace {{ $labels.namespace }} should have a sidecar, but have had none
            for 10 minutes. Their programs cannot use Spillway. Demands and Capabilities that select these pods do not
            work there.
          runbook_url: docs/runbooks/pods-without-sidecar.md

      - alert: SpillwayInjectionFailing
        expr: >-
          sum(
            increase(spillway_operator_webhook_reviews_total{result="failed"}[10m])
            or increase(spillway_operator_webhook_rejected_total{reason=~"busy|connections|late"}[10m])
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The webhook that adds sidecars fails.
          description: >-
            The webhook could not answer {{ $value | humanize }} requests or connections in the last 10 minutes,
            because it failed, was too busy, or waited for data. If they came from the API server, pods that need a
            sidecar were not created. Kubernetes tries again.
          runbook_url: docs/runbooks/injection-failing.md

      - alert: SpillwaySidecarsDetached
        expr: >-
          count by (namespace) (
            max_over_time(spillway_control_attached[15m]) == 0
            and spillway_control_attached offset 15m == 0
          )
          and on () max(leader_election_master_status{name="spillway-operator"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Sidecars have lost the connection to the operator.
          description: >-
            {{ $value | humanize }} sidecars in namespace {{ $labels.namespace }} have not been connected to the
            operator for 15 minutes, although it runs. They keep their last settings. Changes do not reach them, and
            their certificates are not renewed.
          runbook_url: docs/runbooks/sidecars-detached.md

      - alert: SpillwayCertificateNotRenewed
        expr: >-
          count by (namespace) (
            spillway_control_certificate_expiry_timestamp_seconds - time() < 12 * 3600
            and spillway_control_certificate_expiry_timestamp_seconds offset 15m
            or spillway_certificate_file_expiry_timestamp_seconds - time() < 30 * 86400
          ) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Sidecars have no certificate, or it was not renewed.
          description: >-
            {{ $value | humanize }} sidecars in namespace {{ $labels.namespace }} have no certificate, or one that
            expires within 12 hours. They are older than 15 minutes. A certificate is valid for 24 hours and is
            renewed when 16 are left. Without Kubernetes, it fires 30 days before, and you must renew them.
          runbook_url: docs/runbooks/certificate-not-renewed.md

      - alert: SpillwayCertificateEndsSoon
        expr: >-
          min by (namespace) (
            spillway_control_certificate_expiry_timestamp_seconds > 0
            or spillway_certificate_file_expiry_timestamp_seconds
          ) - time() < 4 * 3600
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Certificates of sidecars expire within hours.
          description: >-
            The first certificate in namespace {{ $labels.namespace }} expires in {{ $value | humanizeDuration }}. The
            alert fires below 4 hours. Certificates should be renewed when 16 hours are left. Without a valid one, a
            sidecar cannot connect to others, and its work stops.
          runbook_url: docs/runbooks/certificate-ends-soon.md

      - alert: SpillwayPeersRefused
        expr: sum by (namespace, code) (increase(spillway_peers_refused_total[15m])) > 20
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Sidecars refuse each other's connections.
          description: >-
            Sidecars in namespace {{ $labels.namespace }} refused {{ $value | humanize }} connections with
            {{ $labels.code }} in the last 15 minutes. The alert fires above 20.
          runbook_url: docs/runbooks/peers-refused.md

      - alert: SpillwayApplicationNotAccepting
        expr: min by (namespace, capability, pod) (spillway_push_accepting) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A worker takes no jobs.
          description: >-
            The program in pod {{ $labels.namespace }}/{{ $labels.pod }} has not accepted jobs of Capability
            {{ $labels.capability }} for 10 minutes. Either it does not listen on its port, or it says that it is not
            ready.
          runbook_url: docs/runbooks/application-not-accepting.md

      - alert: SpillwaySessionsEvicted
        expr: sum by (namespace, tier) (rate(spillway_tier_departures_total{reason="evict"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A session table is full, so users are signed out.
          description: >-
            For 10 minutes, full tables of SessionTier {{ $labels.namespace }}/{{ $labels.tier }} have removed
            sessions before their end. Now it is {{ $value | humanize }} a second.
          runbook_url: docs/runbooks/sessions-evicted.md

      - alert: SpillwaySessionsLost
        expr: max by (namespace, tier) (spillway_operator_sessions_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: All shared sessions of a SessionTier were lost, so its users are signed out.
          description: >-
            In the last 60 minutes, all relief pods of SessionTier {{ $labels.namespace }}/{{ $labels.tier }} were lost
            together, and with them about {{ $value | humanize }} sessions, as last reported.
          runbook_url: docs/runbooks/sessions-lost.md

      - alert: SpillwaySessionsAway
        expr: max by (namespace, tier) (spillway_tier_away) == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Pods cannot reach the relief pods of their shared sessions.
          description: >-
            For 2 minutes, pods of SessionTier {{ $labels.namespace }}/{{ $labels.tier }} have reached too few of its
            relief pods. Reads and writes of sessions fail there.
          runbook_url: docs/runbooks/sessions-away.md

      # The first part alone would fire if a pod is not scraped, and the second if one is cut off.
      - alert: SpillwaySessionsWithoutPrimary
        expr: >-
          1024 - sum by (namespace, tier) (spillway_relief_primary_partitions) > 0
          and max by (namespace, tier) (spillway_relief_partitions_without_primary) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Shared sessions have no primary, so their reads and writes fail.
          description: >-
            For 1 minute, partitions of SessionTier {{ $labels.namespace }}/{{ $labels.tier }} have had no primary.
            Now it is {{ $value }} of 1024.
          runbook_url: docs/runbooks/sessions-without-primary.md

      - alert: SpillwaySessionCopiesMissing
        expr: sum by (namespace, tier) (spillway_relief_whole) < 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Shared sessions have fewer than three copies.
          description: >-
            For 15 minutes, only {{ $value }} pods have had all the sessions of SessionTier {{ $labels.namespace }}/{{
            $labels.tier }} that they should keep.
          runbook_url: docs/runbooks/session-copies-missing.md

      - alert: SpillwaySessionStorageNearlyFull
        expr: max by (namespace, tier) (spillway_relief_sessions / spillway_relief_capacity) > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The pods that keep the shared sessions are nearly full.
          description: >-
            The fullest pod that keeps sessions of SessionTier {{ $labels.namespace }}/{{ $labels.tier }} has been
            more than 90% full for 5 minutes. Now it is {{ $value | humanizePercentage }}. When it is full, nobody new
            can sign in.
          runbook_url: docs/runbooks/session-storage-nearly-full.md

  - name: spillway-work
    rules:
      - alert: SpillwayNoWorkers
        expr: >-
          sum by (namespace, demand) (
            spillway_demand_jobs{state="ready"} unless ignoring (state) spillway_demand_paused == 1
          ) > 0
          and sum by (namespace, demand) (spillway_demand_workers) == 0
          unless sum by (namespace, demand) (spillway_demand_runnable_jobs) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Jobs wait, but no worker is connected.
          description: >-
            {{ $value | humanize }} jobs of Demand {{ $labels.namespace }}/{{ $labels.demand }} wait, and no worker
            has been connected to its queue for 5 minutes.
          runbook_url: docs/runbooks/no-workers.md

      - alert: SpillwayWorkerDeficit
        expr: >-
          sum by (namespace, demand) (spillway_demand_worker_deficit) > 0
          and sum by (namespace, demand) (spillway_demand_jobs{state="ready"}) > 0
          and sum by (namespace, demand) (spillway_demand_workers) > 0
          unless sum by (namespace, demand) (spillway_demand_runnable_jobs) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Jobs wait, and there are too few workers.
          description: >-
            For 15 minutes, jobs have waited in the queue of Demand {{ $labels.namespace }}/{{ $labels.demand }}
            while workers were missing. Now {{ $value | humanize }} are missing.
          runbook_url: docs/runbooks/worker-deficit.md

      - alert: SpillwayJobsWaitTooLong
        expr: >-
          max by (namespace, demand) (
            spillway_demand_oldest_ready_seconds unless spillway_demand_paused == 1
          ) > 300
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A job has waited for more than 5 minutes.
          description: >-
            The oldest ready job of Demand {{ $labels.namespace }}/{{ $labels.demand }} has waited for
            {{ $value | humanizeDuration }}. The alert fires above 5 minutes.
          runbook_url: docs/runbooks/jobs-wait-too-long.md

      - alert: SpillwayQueueNearlyFull
        expr: >-
          max by (namespace, demand) (spillway_demand_pending_jobs / spillway_demand_max_pending_jobs) > 0.8
          or
          max by (namespace, demand) (spillway_demand_pending_bytes / spillway_demand_max_pending_bytes) > 0.8
          or
          max by (namespace, demand, room) (spillway_demand_room_used_share) >= 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A queue is nearly full.
          description: >-
            The queue of Demand {{ $labels.namespace }}/{{ $labels.demand }} has been above 80% of
            queue.maxJobs, queue.maxBytes or its memory for 10 minutes. Now it is at {{ $value | humanizePercentage }}.
            The label room says so if idempotency keys or dead jobs are the cause.
          runbook_url: docs/runbooks/queue-nearly-full.md

      - alert: SpillwayQueueRefusing
        expr: sum by (namespace, demand) (rate(spillway_demand_jobs_refused_full_total[5m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A queue is full and refuses jobs.
          description: >-
            For 5 minutes, the queue of Demand {{ $labels.namespace }}/{{ $labels.demand }} has refused jobs because
            it is full. Now it is {{ $value | humanize }} a second. Producers get the error QUEUE_FULL or
            TOO_MANY_WAITERS.
          runbook_url: docs/runbooks/queue-refusing.md

      - alert: SpillwayQueueNotRedundant
        # Only the primary has the first metric. The second one covers a queue without a primary.
        expr: >-
          (max by (namespace, demand) (spillway_demand_redundant)
          or max by (namespace, demand) (spillway_demand_primary)) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A queue in memory has no backup, or no primary.
          description: >-
            For 10 minutes, the queue of Demand {{ $labels.namespace }}/{{ $labels.demand }} has not been kept by two
            pods. If its primary is lost, its jobs are lost too. Without a primary, adds fail.
          runbook_url: docs/runbooks/queue-not-redundant.md

      - alert: SpillwayBacklogTooLarge
        expr: max by (namespace, demand) (spillway_operator_backlog_too_large) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A queue may be lost if its primary and its backup stop together.
          description: >-
            For 10 minutes, the primary of Demand {{ $labels.namespace }}/{{ $labels.demand }} has had more jobs than
            a pod on a busy node can copy within the grace period. The Demand's condition Redundant has the remedy.
          runbook_url: docs/runbooks/backlog-too-large.md

      - alert: SpillwayQueueNodeLost
        expr: max by (namespace, demand) (spillway_operator_queue_node_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A queue is down, because all its replicas are on nodes that do not respond.
          description: >-
            For 1 minute, the queue of Demand {{ $labels.namespace }}/{{ $labels.demand }} has waited for a lost node.
            Adds fail until the node is back, or until you run the command in the Demand's condition Ready.
          runbook_url: docs/runbooks/queue-node-lost.md

      - alert: SpillwayPodWithoutDatabase
        expr: >-
          min by (namespace, demand) (spillway_demand_database_up)
          < max by (namespace, demand) (spillway_demand_database_up)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A pod cannot use the database of its queue, although others can.
          description: >-
            For 5 minutes, a pod of Demand {{ $labels.namespace }}/{{ $labels.demand }} has not been able to use its
            database, so its adds fail. The Demand's condition Degraded has the cause.
          runbook_url: docs/runbooks/pod-without-database.md

      - alert: SpillwayDatabaseAway
        expr: >-
          max by (namespace, demand) (spillway_demand_database_up) == 0
          or max by (namespace, demand) (spillway_demand_database_up and spillway_demand_primary == 1) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A queue cannot use its database.
          description: >-
            For 1 minute, the primary or all pods of Demand {{ $labels.namespace }}/{{ $labels.demand }} have not been
            able to use its database. Adds fail, and no job is started. The Demand's condition Ready has the cause.
          runbook_url: docs/runbooks/database-away.md

      - alert: SpillwayJobsLost
        expr: max by (namespace, demand) (spillway_operator_jobs_lost) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Unfinished jobs were lost with their queue.
          description: >-
            In the last 60 minutes, Demand {{ $labels.namespace }}/{{ $labels.demand }} has lost about
            {{ $value | humanize }} unfinished jobs, as last reported. Its event QueueLost has the cause.
          runbook_url: docs/runbooks/jobs-lost.md

      - alert: SpillwayDeadLetters
        expr: sum by (namespace, demand) (increase(spillway_demand_jobs_dead_total[15m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Jobs were given up.
          description: >-
            {{ $value | humanize }} jobs of Demand {{ $labels.namespace }}/{{ $labels.demand }} were given up in the
            last 15 minutes: a worker rejected them, or all attempts failed.
          runbook_url: docs/runbooks/dead-letters.md

      - alert: SpillwayKindUnknown
        # Such jobs neither fail nor stay ready, so no other alert sees them.
        expr: max by (namespace, demand) (spillway_demand_unknown_kinds) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Workers give jobs back, because they lack their kind.
          description: >-
            For 15 minutes, workers have given jobs of Demand {{ $labels.namespace }}/{{ $labels.demand }} back,
            because they have no code for their kind. spillway status names the kinds.
          runbook_url: docs/runbooks/kind-unknown.md

      - alert: SpillwayAttemptsFailing
        expr: >-
          sum by (namespace, demand) (rate(spillway_demand_attempts_failed_total[15m]))
          / sum by (namespace, demand) (rate(spillway_demand_leases_granted_total[15m])) > 0.2
          and sum by (namespace, demand) (increase(spillway_demand_attempts_failed_total[15m])) > 10
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Many attempts fail.
          description: >-
            {{ $value | humanizePercentage }} of the attempts for Demand {{ $labels.namespace }}/{{ $labels.demand }}
            failed in the last 15 minutes. The alert fires above 20%, with more than 10 failed attempts. The jobs are
            tried again until they are given up.
          runbook_url: docs/runbooks/attempts-failing.md
