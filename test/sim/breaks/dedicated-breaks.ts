import type { SourceBreak } from "./install-break.ts";

const folder = "sidecar/work/replication/";

/** Each takes a rule of the queue on disks away, and names the checker that has to notice. */
export const dedicatedBreaks: readonly SourceBreak[] = [
  {
    name: "primary-does-not-wait-for-its-disk",
    checker: "job-lost",
    firstSeed: 52,
    file: `${folder}primary.ts`,
    from: "(this.#log?.finishedWrite ?? 0)",
    to: "Infinity",
  },
  {
    name: "backup-does-not-wait-for-its-disk",
    checker: "job-lost",
    firstSeed: 12,
    file: `${folder}queue-pod.ts`,
    from: "{ tick: 0, write: this.#log.finishedWrite }",
    to: "{ tick: 0, write: Infinity }",
  },
  {
    name: "every-disk-is-current",
    checker: "job-lost",
    file: `${folder}replica-log.ts`,
    from: "isSameMember(it, primary) || isSameMember(it, backup)",
    to: "true",
  },
  {
    name: "other-disk-is-not-awaited",
    checker: "queue-lost",
    firstSeed: 2,
    file: "sidecar/terms/queue-term.ts",
    from: "candidates.length < diskCount",
    to: "false",
  },
  {
    name: "stopping-backup-is-kept",
    checker: "slow-stop",
    firstSeed: 5,
    file: `${folder}primary.ts`,
    from: "(hasDisk || releasesBackup)",
    to: "(false)",
  },
];
