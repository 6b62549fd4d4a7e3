import type { SourceBreak } from "./install-break.ts";

const jobs = "sidecar/work/jobs";
const calls = "sidecar/work/queue/demand-calls.ts";
const changes = "sidecar/work/queue/job-changes.ts";
const keys = `${jobs}/keys/retained-keys.ts`;
const batches = `${jobs}/batches.ts`;

/** Each takes a rule of retention or erasure away. An own queue shows these. */
export const retentionBreaks: readonly SourceBreak[] = [
  {
    name: "keys-expire-early",
    checker: "key-age",
    file: keys,
    from: "keys.expire(maxAgeMs, nowMs);",
    to: "keys.expire(maxAgeMs / 8, nowMs);",
  },
  {
    name: "new-keys-evict-old-ones",
    checker: "key-age",
    file: keys,
    from: "const { maxJobs = Infinity, maxAgeMs } = limits;",
    to: "const { maxJobs = 500, maxAgeMs } = limits;",
  },
  {
    name: "repeat-needs-room-for-its-key",
    checker: "key-age",
    file: calls,
    from: "this.#replyToDuplicate(add, nowMs) || this.#refuseForKeys(add, nowMs)",
    to: "this.#refuseForKeys(add, nowMs) || this.#replyToDuplicate(add, nowMs)",
  },
  {
    name: "keys-unbounded",
    checker: "key-room",
    file: calls,
    from: " || this.#refuseForKeys(add, nowMs)",
    to: "",
  },
  {
    name: "dead-jobs-are-evicted",
    checker: "dead-age",
    file: `${jobs}/dead-jobs.ts`,
    from: "while (this.#log.size > maxJobs) {",
    to: "while (this.#log.size > 4) {",
  },
  {
    name: "dead-children-go-before-their-record",
    checker: "dead-age",
    file: `${jobs}/dead-jobs.ts`,
    from: "=> this.#batches.hasRecord(batch);",
    to: "=> (this.#batches.markDropped(batch), false);",
  },
  {
    name: "dead-jobs-take-no-room",
    checker: "dead-room",
    file: "sidecar/work/queue/dead-room.ts",
    from: "options.deadLetter.maxJobs === undefined ? store.dead.usage : noUsage",
    to: "noUsage",
  },
  {
    name: "redrive-needs-room",
    checker: "redrive",
    file: changes,
    from: "state.store.ready.uniqueKeys.hasNewer(job)",
    to: "state.store.pendingJobs + state.store.dead.usage.jobs >= state.options.queue.maxJobs",
  },
  {
    name: "children-go-by-age",
    checker: "whole-list",
    file: `${jobs}/outcomes.ts`,
    from: "(this.#batches.holdChild(job) ? this.#children : this.#plain).add(job, nowMs);",
    to: "this.#plain.add(job, nowMs);",
  },
  {
    name: "evicted-child-is-not-noted",
    checker: "whole-list",
    file: `${jobs}/outcomes.ts`,
    from: "if (isChild) this.#batches.markDropped(job.batch);",
    to: "",
  },
  {
    name: "unsaved-records-go-by-age",
    checker: "batch-age",
    file: batches,
    from: "else if (state.isPinned === true) this.#pinned.add(batch);",
    to: "else if (state.isSealed) this.#holding.add(batch);",
  },
  {
    name: "adds-ignore-tombstones",
    checker: "tombstone",
    file: calls,
    from: "store.retainedKeys.hasTombstone(options.tenant, nowMs)",
    to: "false",
  },
  {
    name: "pages-ignore-tombstones",
    checker: "tombstone",
    file: "sidecar/work/queue/batch-calls.ts",
    from: "!retainedKeys.hasTombstone(it.options?.tenant, nowMs)",
    to: "true",
  },
  {
    name: "resume-leaves-the-tombstone",
    checker: "resume",
    file: keys,
    from: "this.#tombstones.delete(hash);",
    to: "if (isSet) this.#tombstones.delete(hash);",
  },
];

/** These show only after a failover. */
export const replicatedRetentionBreaks: readonly SourceBreak[] = [
  {
    name: "only-the-first-key-of-a-block-is-replicated",
    checker: "key-age",
    file: `${jobs}/keys/key-block.ts`,
    from: "entries: this.#bytes(0, this.size * entryBytes),",
    to: 'entries: this.#bytes(0, (this.#set === "keys" ? 1 : this.size) * entryBytes),',
  },
  {
    name: "fill-restarts-the-age-of-dead-jobs",
    checker: "dead-expiry",
    file: "sidecar/work/queue/restore.ts",
    from: "store.dead.diedAtMs(job)",
    to: "undefined",
  },
  {
    name: "tombstones-are-not-restored",
    checker: "tombstone",
    file: keys,
    from: "const sets = [this.#keys, this.#windowKeys, this.#tombstones];",
    to: "const sets = [this.#keys, this.#windowKeys];",
  },
  {
    name: "dropped-children-are-not-replicated",
    checker: "whole-list",
    file: batches,
    from: "this.#setDropped(batch, record.hasDropped);",
    to: "",
  },
];
