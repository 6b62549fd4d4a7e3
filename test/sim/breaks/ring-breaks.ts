import type { SourceBreak } from "./install-break.ts";

const ring = "sidecar/sessions/ring/";

/**
 * Each rule of replication, restarts and fencing taken away, with the checker that must notice.
 * Rules whose harm needs minutes or a very rare schedule have tests of their own in
 * `test/unit/sidecar`: hints, the periodic repair, the deletion of others' records, the saved
 * epoch, and the silence of a replaced pod.
 */
export const ringBreaks: readonly SourceBreak[] = [
  {
    name: "older-epoch-accepted",
    checker: "replicas",
    file: `${ring}membership.ts`,
    from: "epoch.number < this.epoch.number",
    to: "false",
    firstSeed: 9_123,
  },
  {
    name: "older-generation-accepted",
    checker: "replicas",
    file: `${ring}membership.ts`,
    from: "it < this.generationOf(nodeId)",
    to: "it < 0",
    firstSeed: 118,
  },
  {
    name: "new-store-copies-from-one",
    checker: "replicas",
    file: `${ring}anti-entropy.ts`,
    from: 'current.every((nodeId) => nodeId === this.#self || copiedOf(nodeId) !== "nothing")',
    to: 'current.length === 1 || current.some((nodeId) => copiedOf(nodeId) !== "nothing")',
    firstSeed: 1_088,
  },
  {
    name: "joined-from-anyone",
    checker: "replicas",
    file: `${ring}anti-entropy.ts`,
    from: 'isMajority(current, (nodeId) => copiedOf(nodeId) === "complete")',
    to: 'current.some((nodeId) => copiedOf(nodeId) !== "nothing")',
    firstSeed: 1_123,
  },
  {
    name: "missed-epoch-ignored",
    checker: "replicas",
    file: `${ring}anti-entropy.ts`,
    from: "hasMissedEpoch || ",
    to: "",
    firstSeed: 223,
  },
  {
    name: "copy-of-a-replaced-store-counts",
    checker: "replicas",
    file: `${ring}anti-entropy.ts`,
    from: "if (isReplaced) this",
    to: "if (false) this",
    firstSeed: 108,
  },
  {
    name: "one-owner-is-a-majority",
    checker: "replicas",
    file: `${ring}owners.ts`,
    from: "> owners.length / 2",
    to: ">= 1",
    firstSeed: 8,
  },
  {
    name: "digests-always-equal",
    checker: "replicas",
    file: `${ring}digests.ts`,
    from: "own[at] !== theirs[at]",
    to: "false",
    firstSeed: 23,
  },
  {
    name: "older-record-stored",
    checker: "newest-record",
    file: `${ring}owner.ts`,
    from: "compareRecords(entry[1], found) > 0",
    to: "true",
  },
  {
    name: "later-expiry-is-not-newer",
    checker: "linearizable",
    file: "sidecar/sessions/store/records/record.ts",
    from: "one.expiresAtMs - other.expiresAtMs",
    to: "0",
    firstSeed: 6,
  },
  {
    name: "no-record-wins",
    checker: "linearizable",
    file: "sidecar/sessions/store/records/record.ts",
    from: "return one ?? other;",
    to: "return one && other;",
  },
  {
    name: "kept-store-hears-all",
    checker: "recovery",
    file: `${ring}owner.ts`,
    from: "partitions: saved.inSync",
    to: "partitions: []",
    firstSeed: 73,
  },
  {
    name: "kept-store-is-a-new-generation",
    checker: "recovery",
    file: `${ring}owner.ts`,
    from: "saved?.generation ?? newGeneration",
    to: "newGeneration",
    firstSeed: 73,
  },
  {
    name: "in-sync-marked-before-the-copy",
    checker: "replicas",
    file: `${ring}anti-entropy.ts`,
    from: "[...this.#owned].filter((partition) => !this.#lacking.has(partition))",
    to: "[...this.#owned]",
    firstSeed: 1_088,
  },
  {
    name: "marks-taken-for-the-newest-epoch",
    checker: "replicas",
    file: `${ring}owner.ts`,
    from: "epochNumber: saved.view.epoch.number",
    to: "epochNumber: this.epoch.number",
    firstSeed: 223,
  },
  {
    name: "saved-generations-forgotten",
    checker: "terms-grow",
    file: `${ring}owner.ts`,
    from: "this.#membership.learn(saved.view)",
    to: "this.#membership.learn({ ...saved.view, generations: new Map() })",
    firstSeed: 1_103,
  },
  {
    name: "state-believed-after-a-reboot",
    checker: "replicas",
    file: "test/sim/sessions/disk.ts",
    from: "return new Disk(this.records.copy(), this.epoch, new Map(this.all));",
    to:
      "const disk = new Disk(this.records.copy(), this.epoch, new Map(this.all));\n" +
      "return Object.assign(disk, { saved: this.saved });",
    firstSeed: 83,
  },
  {
    name: "higher-generation-ignored",
    checker: "terms-grow",
    file: `${ring}owner.ts`,
    from: "highest > this.#generation",
    to: "false",
    firstSeed: 1_103,
  },
  {
    name: "replaced-pod-comes-back",
    checker: "recovery",
    file: `${ring}owner.ts`,
    from: "this.#acceptedPod === pod",
    to: "false",
    firstSeed: 103,
  },
  {
    name: "successor-gives-up",
    checker: "recovery",
    file: `${ring}owner.ts`,
    from: "this.#acceptedPod === pod",
    to: "true",
    firstSeed: 14_103,
  },
];
