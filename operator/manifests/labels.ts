/**
 * All of Spillway's labels, annotations and field managers. Users select by them, write them, and
 * see them in `kubectl get -o yaml`, so a change here is an API change. `docs/` lists them.
 */

export const labels = {
  /** `"true"` on a namespace or a pod opts in to injection. */
  inject: "spillway.dev/inject",
  /** Set by injection on every pod with a sidecar. The operator watches only these pods. */
  injected: "spillway.dev/injected",
  /** On relief pods and their objects. The value is the name of the SessionTier. */
  relief: "spillway.dev/relief",
  /** On relay pods and their objects. The value is the name of the SessionTier. */
  relay: "spillway.dev/relay",
  /** `"true"` on interim pods and their Deployment. */
  interim: "spillway.dev/interim",
  /**
   * `"true"` on a ConfigMap with descriptor sets makes the operator watch it. A ConfigMap without
   * the label is polled every few minutes.
   */
  contract: "spillway.dev/contract",
} as const;

export const annotations = {
  /** `paused` on a resource stops its reconciliation. */
  reconcile: "spillway.dev/reconcile",
  /** The size of a pod's shared-memory volume, as a byte quantity. */
  shmSize: "spillway.dev/shm-size",
  /** The loopback port of the application API, for languages without unix sockets. */
  httpPort: "spillway.dev/http-port",
  /** The sidecar's log level. */
  logLevel: "spillway.dev/log-level",
  /** The sidecar's memory limit. */
  memoryLimit: "spillway.dev/memory-limit",
  /** The sidecar's CPU request. */
  cpuRequest: "spillway.dev/cpu-request",
  /** The name of the Secret with the address of the pod's database, for `store: Postgres`. */
  postgresSecret: "spillway.dev/postgres-secret",
  /**
   * `proceed` on a running pod releases all pods of its revision that wait for a queue. A template
   * cannot have it, because it would then release every later revision too.
   */
  rollout: "spillway.dev/rollout",
  /** On a relief StatefulSet: the epoch, the current and next size, the pods and their places. */
  ring: "spillway.dev/ring",
  /** On the Lease: the uid of the ServiceAccount that the holder uses. */
  account: "spillway.dev/service-account-uid",
} as const;

/** The value of `annotations.reconcile` that pauses one object. */
export const reconcilePaused = "paused";

/**
 * A Kubernetes annotation: a Deployment removes its pods with the lowest cost first.
 * Source: Kubernetes, "Pod deletion cost".
 */
export const podDeletionCost = "controller.kubernetes.io/pod-deletion-cost";

/**
 * A Kubernetes label of nodes. Since 1.35 the API server copies it to a pod when the pod is
 * scheduled, so the operator need not watch nodes for it. Source: Kubernetes, KEP-4742.
 */
export const zoneLabel = "topology.kubernetes.io/zone";

/** The only deletion costs that the operator writes. Any other value is the user's. */
export const deletionCosts = {
  /** For a worker that `spec.scale` is about to remove. */
  removedFirst: "-1000",
  /** For the primary of a large backlog, by its size class. Users tend to choose round numbers. */
  primary: ["1001", "1002", "1003"],
} as const;

/** The event for a namespace that exceeds its quota in the operator. At most one per `gapMs`. */
export const namespaceFull = { reason: "NamespaceFull", gapMs: 60_000 } as const;

/** Field managers for server-side apply: one for each controller and for each kind of status. */
export const fieldManagers = {
  demandStatus: "spillway-demand-status",
  demandTerm: "spillway-demand-term",
  capabilityStatus: "spillway-capability-status",
  sessionTierStatus: "spillway-session-tier-status",
  scaleIn: "spillway-scale-in",
  relief: "spillway-relief",
  interim: "spillway-interim",
  trust: "spillway-trust",
} as const;
