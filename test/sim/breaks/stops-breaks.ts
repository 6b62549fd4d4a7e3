import type { SourceBreak } from "./install-break.ts";

const authority = "sidecar/terms/term-authority.ts";
const interim = "sidecar/terms/interim-pods.ts";
const evictions = "sidecar/terms/evictions.ts";
const roles = "sidecar/work/replication/roles/";

/** Each takes a rule of orderly stops away. Only every tenth seed, from 8 on, stops all pods. */
export const stopsBreaks: readonly SourceBreak[] = [
  {
    name: "last-primary-saves-nothing",
    checker: "one-id",
    file: `${roles}leading.ts`,
    from: "components.saved?.write(primary.queue, term, nowMs)",
    to: "components.saved && true",
  },
  {
    name: "file-is-not-restored",
    checker: "one-id",
    file: `${roles}restoring.ts`,
    from: "if (saved !== undefined) pod.replica.load(saved);",
    to: "",
  },
  {
    name: "file-stays",
    checker: "stale-file",
    file: `${roles}restoring.ts`,
    from: "components.saved?.remove();",
    to: "",
  },
  {
    name: "only-open-jobs-are-state",
    checker: "queue-lost",
    file: "sidecar/work/queue/demand-queue.ts",
    from: "store.size + store.records.size > ofManifest",
    to: "this.unfinishedJobs > 0",
  },
  {
    name: "pod-outside-the-term-counts",
    checker: "queue-lost",
    file: authority,
    from: "return lacksStayingMember(term, members);",
    to: 'return lacksStayingMember(term, members) && !this.#pods.some((it) => it.state === "running" && !isMemberOf(term, it));',
  },
  {
    name: "interim-pods-are-not-announced",
    checker: "queue-lost",
    file: authority,
    from: "this.#facts.isPodPending === true || this.#wantsInterimPods",
    to: "this.#facts.isPodPending === true",
  },
  {
    name: "interim-pod-counts-as-the-application",
    checker: "false-loss",
    file: interim,
    from: " && tierOf(pod) < 2",
    to: "",
  },
  {
    name: "interim-pods-take-the-places-of-workers",
    checker: "interim-is-last",
    file: "sidecar/terms/standbys.ts",
    from: "      !it.isInterim &&\n",
    to: "",
  },
  {
    name: "interim-pods-never-retire",
    checker: "interim-is-last",
    file: authority,
    from: "pod.isInterim ? !hasMembersEnded :",
    to: "pod.isInterim ? false :",
  },
  {
    name: "interim-pods-end-before-they-hand-over",
    checker: "interim-stays",
    file: authority,
    from: " || hasInterimPod(term, this.#facts.workers?.pods ?? [])",
    to: "",
  },
  {
    name: "new-leader-assumes-no-state",
    checker: "interim-stays",
    file: authority,
    from: "  #hasState = true;",
    to: "  #hasState = false;",
  },
  {
    name: "admitted-evictions-are-not-counted",
    checker: "queue-lost",
    file: evictions,
    from: " && !admitted.has(it.nodeId, nowEpochMs)",
    to: "",
  },
  {
    name: "every-eviction-waits-for-the-last-replica",
    checker: "needless-wait",
    file: evictions,
    from: "!running.some((it) => it.nodeId === nodeId)",
    to: "running.length === 0",
  },
  {
    name: "refusal-starts-no-interim-pods",
    checker: "refusal-starts-pods",
    file: interim,
    from: " && pod.nodeId !== term.eviction?.nodeId",
    to: "",
  },
  {
    name: "eviction-waits-for-ever",
    checker: "drain-ends",
    file: evictions,
    from: "nowEpochMs - sinceEpochMs >= maxEvictionWaitMs",
    to: "false",
  },
  {
    name: "wait-is-not-stored",
    checker: "drain-ends",
    file: authority,
    from: "const eviction = this.#remainingEviction(term, nowEpochMs);",
    to: "const eviction = this.#remainingEviction(term, nowEpochMs) && undefined;",
  },
  {
    name: "wait-is-never-forgotten",
    checker: "interim-is-last",
    file: authority,
    from: "nowEpochMs < this.nextDeadlineEpochMs",
    to: "true",
  },
].map((it) => ({ ...it, firstSeed: 8 }));
