import type { SourceBreak } from "./install-break.ts";

/** Each takes a rule of an own queue away, and names the checker that has to notice. */
export const ownQueueBreaks: readonly SourceBreak[] = [
  {
    name: "drained-with-open-jobs",
    checker: "drained",
    file: "sidecar/work/queue/demand-queue.ts",
    from: " && this.openJobs === 0",
    to: "",
  },
  {
    name: "key-goes-with-the-outcome",
    checker: "one-id",
    file: "sidecar/work/queue/demand-calls.ts",
    from: "? store.retainedKeys.find(options, this.#state.options.retention.keys, nowMs)",
    to: "? undefined",
  },
  {
    name: "delay-frees-the-key",
    checker: "key-order",
    file: "sidecar/work/jobs/job-store.ts",
    from: "  #delay(job: Job, untilMs: number): void {",
    to: "  #delay(job: Job, untilMs: number): void { this.ready.remove(job, true);",
  },
  {
    name: "leases-outlive-the-process",
    checker: "own-result",
    firstSeed: 1_100,
    file: "sidecar/work/worker/capability-state.ts",
    from: 'if (lease.phase !== "running") return;\n    this.leases.setPhase(lease, "ended");',
    to: `if (lease.phase !== "running") return;
      if (end.reason.endsWith("_LOST") && nowMs < lease.dueMs) return;
      this.leases.setPhase(lease, "ended");`,
  },
  {
    name: "heartbeats-wake-it",
    checker: "sleep",
    file: "sidecar/work/replication/own-pod.ts",
    from: "this.queue.begin(nowMs);",
    to: `this.queue.begin(nowMs);
      this.nextDeadlineMs = () => Math.min(nowMs + 500, this.queue.nextDeadlineMs());`,
  },
  {
    name: "draining-queue-admits-nobody",
    checker: "liveness",
    file: "sidecar/work/queue/worker-admission.ts",
    from: "} else if (state.closed) {",
    to: "} else if (state.draining) {",
  },
];
