/** Rows of the Grafana dashboard about the parts of an installation. */
import { ofNamespace, type RowSpec } from "./dashboard-panel.ts";

/** Joins a metric whose name others use too: to sidecars, and to operators of this project. */
const ofSidecars = `and on (namespace, pod) spillway_control_attached{${ofNamespace}}`;
const ofOperators =
  'and on (job, instance) leader_election_master_status{name="spillway-operator"}';

/** Sidecars. */
export const sidecarsRow: RowSpec = {
  title: "Sidecars",
  panels: [
    {
      title: "Sidecars at the operator",
      about: "Those whose control stream is open.",
      kind: "number",
      unit: "short",
      queries: [{ expr: `sum(spillway_control_attached{${ofNamespace}})`, legend: "attached" }],
    },
    {
      title: "Sidecars without the operator",
      about: "They work by their last configuration.",
      kind: "number",
      unit: "short",
      queries: [
        {
          expr: `count(spillway_control_attached{${ofNamespace}} == 0) or vector(0)`,
          legend: "away",
        },
      ],
    },
    {
      title: "First certificate to end",
      about: "A certificate lives for 24 hours and is renewed when 16 are left.",
      kind: "number",
      unit: "s",
      queries: [
        {
          expr:
            `min(spillway_control_certificate_expiry_timestamp_seconds{${ofNamespace}} > 0)` +
            " - time()",
          legend: "left",
        },
      ],
    },
    {
      title: "Pods without a sidecar",
      about: "They opted in and have none.",
      kind: "number",
      unit: "short",
      queries: [
        {
          expr: `sum(max by (namespace) (spillway_operator_pods_without_sidecar{${ofNamespace}}))`,
          legend: "without",
        },
      ],
    },
    {
      title: "Peers",
      about: "Sessions that are open, and nodes that discovery knows.",
      kind: "lines",
      unit: "short",
      queries: [
        {
          expr: `sum by (namespace) (spillway_peer_sessions{${ofNamespace}})`,
          legend: "sessions {{namespace}}",
        },
        {
          expr: `sum by (namespace) (spillway_neighbours{${ofNamespace}})`,
          legend: "known {{namespace}}",
        },
      ],
    },
    {
      title: "Connections refused",
      about: "By sidecars, before a session was open.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr:
            `sum by (namespace, code) (rate(spillway_peers_refused_total{${ofNamespace}}` +
            "[$__rate_interval]))",
          legend: "{{namespace}} {{code}}",
        },
      ],
    },
    {
      title: "Announcements",
      about: "Multicast packets; refused ones are mostly another namespace's on the same network.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: `sum(rate(spillway_multicast_packets_received_total{${ofNamespace}}[$__rate_interval]))`,
          legend: "received",
        },
        {
          expr:
            "sum by (reason) (rate(spillway_multicast_announcements_refused_total" +
            `{${ofNamespace}}[$__rate_interval]))`,
          legend: "refused {{reason}}",
        },
      ],
    },
    {
      title: "Calls of applications",
      about: "Answers of the sidecars' HTTP API, by status.",
      kind: "lines",
      unit: "reqps",
      queries: [
        {
          expr: `sum by (status) (rate(spillway_api_requests_total{${ofNamespace}}[$__rate_interval]))`,
          legend: "{{status}}",
        },
      ],
    },
    {
      title: "Memory of a sidecar",
      about: "The largest, and one in the middle; the limit includes the shared-memory volume.",
      kind: "lines",
      unit: "bytes",
      queries: [
        { expr: `max(process_resident_memory_bytes ${ofSidecars})`, legend: "largest" },
        { expr: `quantile(0.5, process_resident_memory_bytes ${ofSidecars})`, legend: "median" },
      ],
    },
    {
      title: "Event loop of a sidecar",
      about: "The longest delay of any sidecar. Hundreds of milliseconds mean too little CPU.",
      kind: "lines",
      unit: "s",
      queries: [{ expr: `max(nodejs_eventloop_lag_max_seconds ${ofSidecars})`, legend: "slowest" }],
    },
  ],
};

/** The operator. */
export const operatorRow: RowSpec = {
  title: "Operator",
  panels: [
    {
      title: "Operators that run",
      about: "Those that are scraped.",
      kind: "number",
      unit: "short",
      queries: [
        {
          expr: 'count(leader_election_master_status{name="spillway-operator"}) or vector(0)',
          legend: "running",
        },
      ],
    },
    {
      title: "Leaders",
      about: "One, or none for at most 22 seconds.",
      kind: "number",
      unit: "short",
      queries: [
        {
          expr: 'sum(leader_election_master_status{name="spillway-operator"}) or vector(0)',
          legend: "leading",
        },
      ],
    },
    {
      title: "Control streams",
      about: "Sidecars that are at the leader.",
      kind: "number",
      unit: "short",
      queries: [{ expr: "sum(spillway_operator_control_streams)", legend: "streams" }],
    },
    {
      title: "The authority ends in",
      about: "It is replaced when 125 of its 365 days are left.",
      kind: "number",
      unit: "s",
      queries: [
        {
          expr: "min(spillway_operator_authority_expiry_timestamp_seconds) - time()",
          legend: "left",
        },
      ],
    },
    {
      title: "Reconciliations",
      about: "By controller and result.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr:
            "sum by (controller, result) (rate(controller_runtime_reconcile_total" +
            `[$__rate_interval]) ${ofOperators})`,
          legend: "{{controller}} {{result}}",
        },
      ],
    },
    {
      title: "Length of a reconciliation",
      about: "p99 by controller.",
      kind: "lines",
      unit: "s",
      queries: [
        {
          expr:
            "histogram_quantile(0.99, sum by (controller, le) " +
            "(rate(controller_runtime_reconcile_time_seconds_bucket[$__rate_interval]) " +
            `${ofOperators}))`,
          legend: "{{controller}}",
        },
      ],
    },
    {
      title: "Work queue",
      about: "Keys that wait for a worker; a queue that only grows is a handler that hangs.",
      kind: "lines",
      unit: "short",
      queries: [{ expr: `sum by (name) (workqueue_depth ${ofOperators})`, legend: "{{name}}" }],
    },
    {
      title: "Requests to the API server",
      about: "By answer; <error> is none.",
      kind: "lines",
      unit: "reqps",
      queries: [
        {
          expr: `sum by (code) (rate(rest_client_requests_total[$__rate_interval]) ${ofOperators})`,
          legend: "{{code}}",
        },
      ],
    },
    {
      title: "Objects in caches",
      about: "By kind.",
      kind: "lines",
      unit: "short",
      queries: [{ expr: `max by (name) (reflector_items ${ofOperators})`, legend: "{{name}}" }],
    },
    {
      title: "Lists and watches that failed",
      about: "By kind.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: `sum by (name) (rate(reflector_failures_total[$__rate_interval]) ${ofOperators})`,
          legend: "{{name}}",
        },
      ],
    },
    {
      title: "Refusals told to sidecars",
      about: "By code; NOT_LEADER sends a sidecar to the leader.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: "sum by (code) (rate(spillway_operator_control_refusals_total[$__rate_interval]))",
          legend: "{{code}}",
        },
      ],
    },
    {
      title: "Answers that are missing",
      about:
        "Resources whose present generation a sidecar has not taken over, and the largest lag.",
      kind: "lines",
      unit: "short",
      queries: [
        { expr: "max(spillway_operator_control_unacknowledged_resources)", legend: "resources" },
        { expr: "max(spillway_operator_control_generation_lag)", legend: "generations behind" },
      ],
    },
    {
      title: "Certificates",
      about: "Requests of sidecars, by result.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: "sum by (result) (rate(spillway_operator_control_certificates_total[$__rate_interval]))",
          legend: "{{result}}",
        },
      ],
    },
    {
      title: "Pods asked about",
      about: "Of injection by webhook, by result; none where the API server's policy does it.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: "sum by (result) (rate(spillway_operator_webhook_reviews_total[$__rate_interval]))",
          legend: "{{result}}",
        },
      ],
    },
    {
      title: "Length of a webhook's answer",
      about: "p99; a pod's creation waits for it.",
      kind: "lines",
      unit: "s",
      queries: [
        {
          expr:
            "histogram_quantile(0.99, sum by (le) " +
            "(rate(spillway_operator_webhook_seconds_bucket[$__rate_interval])))",
          legend: "p99",
        },
      ],
    },
    {
      title: "Token reviews",
      about: "By result; remembered ones asked nobody.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: "sum by (result) (rate(spillway_operator_control_reviews_total[$__rate_interval]))",
          legend: "{{result}}",
        },
      ],
    },
  ],
};
