/** Failures in which the operator is down or cannot work. Running pods continue. */
import type { Situation } from "./situation.ts";

const outages: readonly Situation[] = [
  {
    name: "away",
    what: "No operator runs. Changes have no effect, nothing is scaled, no replicated queue can fail over, and new pods that need a sidecar are refused.",
    says: {
      kubectl: "failed calling webhook",
      check: "no operator is the leader",
      alert: "SpillwayOperatorDown",
    },
    next: "`kubectl get pods -n spillway-system` shows why. Sidecars can work without it for 16 hours.",
    reproducedBy: "without operator",
  },
  {
    name: "operator",
    what: "No operator leads, so the conditions and counts in the resources are old.",
    says: { status: ["NO_OPERATOR", "No operator leads"] },
    next: "`spillway check` says since when, and `kubectl get pods -n spillway-system` shows why.",
    reproducedBy: "without operator",
  },
  {
    name: "backed-off",
    what: "The webhook failed for the pods of a workload, and Kubernetes waits up to 17 minutes before it tries again.",
    says: { status: ["PODS_REFUSED", "lacks pods"], check: "lacks pods" },
    next: "Once an operator runs, run the `kubectl annotate` of the message.",
    reproducedBy: {
      file: "test/cluster/stranded.test.ts",
      test: "status and check print a command that ends the backoff of each kind of workload",
    },
  },
  {
    name: "unseen",
    what: "A resource has no conditions, because no operator has read it.",
    says: { status: ["NO_STATUS", "no operator has read it"] },
    next: "`spillway check` says whether the operator runs, and whether it watches the namespace.",
    reproducedBy: "without operator",
  },
  {
    name: "unconfigured",
    what: "New pods do not become ready, because their sidecars have no settings from the operator yet.",
    says: {
      status: ["SIDECAR_SILENT", "has no configuration yet"],
      readyz: "no configuration has come from the operator yet",
    },
    next: "Start the operator again. Until then rollouts wait, and the old pods keep working.",
    reproducedBy: "without operator",
  },
  {
    name: "unready-leader",
    what: "An operator is the leader, but its pod is not ready, so sidecars cannot reach it.",
    says: { check: "is not ready in" },
    next: "Read its log. It cannot list a kind of resource, or it waits for its certificate authority.",
    reproducedBy: {
      file: "test/cluster/command-line.test.ts",
      test: "check fails if the leading operator is not ready",
    },
  },
  {
    name: "leaderless",
    what: "Operators run, but none of them is the leader.",
    says: { alert: "SpillwayNobodyLeads" },
    next: "Read their logs. Either they cannot write the Lease, or the API server does not answer.",
    reproducedBy: "promtool",
  },
  {
    name: "keyless",
    what: "The Secret of the certificate authority is missing, and a new operator waits for it.",
    says: { readyz: "spillway-authority is missing" },
    next: "If a leader runs, it writes the Secret again. Otherwise the next leader creates a new authority.",
    reproducedBy: {
      file: "test/cluster/ca-replacement.test.ts",
      test: "the documented commands replace the CA, and the old one is no longer trusted",
    },
  },
  {
    name: "cut-off",
    what: "The certificate authority was replaced, and running sidecars do not trust the new one.",
    says: {
      condition: "Ready=False AuthorityReplaced",
      status: ["CONDITION", "(AuthorityReplaced)"],
    },
    next: "The message has the commands that replace the pods.",
    reproducedBy: "another authority",
  },
  {
    name: "ageing",
    what: "The certificate authority expires soon and was not replaced.",
    says: { alert: "SpillwayAuthorityEndsSoon" },
    next: "Read the leader's log. [Upgrade](upgrade.md#the-certificate-authority) says how to replace it now.",
    reproducedBy: "promtool",
  },
];

const apiErrors: readonly Situation[] = [
  {
    name: "unpermitted",
    what: "The API server refuses requests of the operator, because a role or a binding is missing.",
    says: { alert: "SpillwayPermissionMissing" },
    next: "Run `helm upgrade` with the same values. The operator's log names the permission.",
    reproducedBy: "without role",
  },
  {
    name: "stuck",
    what: "The operator gets errors when it works on resources. It keeps trying.",
    says: { alert: "SpillwayReconcileErrors" },
    next: "The operator's log has the error and the resource.",
    reproducedBy: "promtool",
  },
  {
    name: "blind",
    what: "The operator gets no updates from the API server, so it works with old data.",
    says: { alert: "SpillwayWatchFailing" },
    next: "The operator's log names the kind. Look at its role, then at the API server.",
    reproducedBy: "promtool",
  },
  {
    name: "namespace-full",
    what: "A namespace has more resources and pods than the operator has room for.",
    says: { check: "no room for all objects", alert: "SpillwayNamespaceFull" },
    next: "Delete some of them, or raise the chart value `operator.namespaceQuotaPercent`.",
    reproducedBy: "many resources",
  },
  {
    name: "unanswered",
    what: "The API server does not answer the operator, or answers with errors.",
    says: { alert: "SpillwayApiServerErrors" },
    next: "Look at the API server. The operator keeps trying.",
    reproducedBy: "promtool",
  },
  {
    name: "other-definitions",
    what: "The CustomResourceDefinitions belong to another version.",
    says: { check: "this version has" },
    next: "`spillway check` prints the command that updates them.",
    reproducedBy: {
      file: "test/cluster/command-line.test.ts",
      test: "check reports each problem on its own line",
    },
  },
];

const connections: readonly Situation[] = [
  {
    name: "behind",
    what: "Sidecars are connected, but do not use a changed resource.",
    says: { alert: "SpillwayConfigurationNotApplied" },
    next: "The resource is `Progressing`, and its message names the pods. Read their sidecars' logs.",
    reproducedBy: "promtool",
  },
  {
    name: "turned-away",
    what: "The operator refuses sidecars.",
    says: { alert: "SpillwaySidecarsRefused" },
    next: "The alert has the code. [The list of errors](../reference/errors.md) says what it means.",
    reproducedBy: "promtool",
  },
  {
    name: "detached",
    what: "Sidecars have lost the connection to the operator, although it runs.",
    says: { alert: "SpillwaySidecarsDetached" },
    next: "Look at the network, the network policies and the Service `spillway-control`.",
    reproducedBy: "promtool",
  },
  {
    name: "stranger",
    what: "Two sidecars cannot connect, so a queue has fewer workers.",
    says: { status: ["PEER_NOT_CONNECTED", "is not connected to"] },
    next: "The message says why. Network policies must allow TCP port 17077 between sidecars.",
    reproducedBy: "folder",
  },
  {
    name: "refusing",
    what: "Sidecars refuse each other's connections.",
    says: { alert: "SpillwayPeersRefused" },
    next: "The alert has the code. [The list of errors](../reference/errors.md) says what it means.",
    reproducedBy: "promtool",
  },
];

const inspection: readonly Situation[] = [
  {
    name: "unprivileged",
    what: "You have no permission to ask the sidecars, so the numbers in `spillway status` are old.",
    says: { status: ["NOT_LIVE", "The numbers are old"] },
    next: "Ask for the permission that the message names.",
    reproducedBy: {
      file: "test/cluster/command-line.test.ts",
      test: "without pods/portforward, status shows only the operator's numbers and send fails",
    },
  },
  {
    name: "too-many",
    what: "The namespace has more than 100 sidecars. `spillway status` asks only the first ones.",
    says: { status: ["NOT_ALL_ASKED", "sidecars were asked, so the numbers cover only those"] },
    next: "`kubectl get demands,capabilities` shows the numbers of all of them.",
    reproducedBy: {
      file: "test/unit/cli/cluster/status/cluster-status.test.ts",
      test: "problem: %s",
    },
  },
];

/** The rows. */
export const operatorSituations: readonly Situation[] = [
  ...outages,
  ...apiErrors,
  ...connections,
  ...inspection,
];
