import type { SourceBreak } from "./install-break.ts";

const folder = "sidecar/work/window/";

/** Each takes a rule of the queue in PostgreSQL away, and names the checker that has to notice. */
export const postgresBreaks: readonly SourceBreak[] = [
  {
    name: "effects-do-not-wait-for-the-commit",
    checker: "grant-after-result",
    file: `${folder}window.ts`,
    from: "release(this.#finishedWrites,",
    to: "release(Infinity,",
  },
  {
    name: "writes-are-not-fenced",
    checker: "stuck",
    firstSeed: 174,
    file: "test/sim/postgres/database-model.ts",
    from: 'name !== "claim" && !this.#holds(term)',
    to: 'name === "resign" && !this.#holds(term)',
  },
  {
    name: "leases-get-new-sequences",
    checker: "work-goes-on",
    file: `${folder}loaded-rows.ts`,
    from: "isFree ? job.sequence : paging.nextSequence()",
    to: "paging.nextSequence()",
  },
  {
    name: "a-new-primary-ignores-the-journal",
    checker: "work-goes-on",
    file: `${folder}window.ts`,
    from: "loadJournal(started, journalled,",
    to: "loadJournal(started, [],",
  },
  {
    name: "a-page-is-deleted-before-its-last-row",
    checker: "work-goes-on",
    file: `${folder}journal.ts`,
    from: "jobs.size === 0",
    to: "jobs.size <= 1",
  },
  {
    name: "every-row-of-a-key-is-loaded",
    checker: "order",
    file: "test/sim/postgres/database-model.ts",
    from: "this.#firstOf(row) === row",
    to: "true",
  },
  {
    name: "a-merge-leaves-the-old-request",
    checker: "newest-runs",
    firstSeed: 44,
    file: `${folder}merges.ts`,
    from: "if (!keepsExisting) merge.requestRowId = rowId;",
    to: "",
  },
  {
    name: "a-keep-finds-an-ended-job",
    checker: "keep",
    file: "sidecar/work/queue/paging.ts",
    from: "return uniqueKeys.last(add)?.sequence;",
    to: "return [...this.#state.store.all()].find((it) => it.uniqueKey === add.uniqueKey)?.sequence;",
  },
  {
    name: "an-insert-forgets-the-unique-key",
    checker: "one-lease",
    firstSeed: 10,
    file: "test/sim/postgres/database-model.ts",
    from: 'row.state = "unmerged";',
    to: 'Object.assign(row, given.options ? { state: "unmerged" } : { uniqueKey: undefined });',
  },
  {
    name: "a-grant-supersedes-no-dead-job",
    checker: "newest-last",
    file: "sidecar/work/jobs/unique-keys.ts",
    from: "dead.isSuperseded = true;",
    to: "",
  },
  {
    name: "a-load-ignores-tombstones",
    checker: "erased",
    firstSeed: 5,
    file: "test/sim/postgres/database-model.ts",
    from: "found.filter((it) => !this.#isErased(it))",
    to: "found",
  },
  {
    name: "a-resume-leaves-the-tombstone",
    checker: "resumed",
    firstSeed: 5,
    file: "test/sim/postgres/database-model.ts",
    from: "lastRowId: this.#lastId",
    to: "lastRowId: Infinity",
  },
  {
    name: "a-window-evicts-outcomes",
    checker: "dropped-early",
    file: `${folder}window.ts`,
    from: "retention: { ...retention, ...unlimited }",
    to: "retention: { ...retention, maxAgeMs: 30_000 }",
  },
  {
    name: "a-change-skips-a-time-that-is-near",
    checker: "every-time",
    file: "sidecar/work/queue/scheduling.ts",
    from: "this.#nextTime(job, addedEpochMs)",
    to: "this.#nextTime(job, addedEpochMs + 2_000)",
  },
  {
    name: "a-late-change-forgets-the-last-run",
    checker: "time-once",
    file: "sidecar/work/queue/scheduling.ts",
    from: "Math.max(afterEpochMs, lastEpochMs)",
    to: "afterEpochMs",
  },
  {
    name: "a-schedule-ends-with-its-first-run",
    checker: "silence",
    file: "sidecar/work/queue/scheduling.ts",
    from: "    this.#moveOn(job, followingEpochMs, nowMs);",
    to: "    this.#moveOn(job, Infinity, nowMs);",
  },
];

/** These show that the settings of `extreme-postgres` do not excuse every wait. */
export const extremePostgresBreaks: readonly SourceBreak[] = [
  {
    name: "a-small-window-is-always-full",
    checker: "liveness",
    file: "sidecar/work/queue/views/window-bytes.ts",
    from: "if (free <= 0) return store.counts().running > 0;",
    to: "if (free <= 16 * 1_048_576) return true;",
  },
];
