import type { SourceBreak } from "./install-break.ts";

const batches = "sidecar/work/jobs/batches.ts";
const calls = "sidecar/work/queue/batch-calls.ts";

/** Each takes a rule of checkpoints or batches away, and names the checker that has to notice. */
export const jobsBreaks: readonly SourceBreak[] = [
  {
    name: "open-children-are-not-restored",
    checker: "never-early",
    file: batches,
    from: "if (id === undefined) return;\n    const batch",
    to: "if (id === undefined || arguments[0].hasForeignId) return;\n    const batch",
  },
  {
    name: "ends-are-not-replicated",
    checker: "never-early",
    file: batches,
    from: "Math.max(0, batch.state[end] + change);\n    this.#moved(batch, nowMs);",
    to: "Math.max(0, batch.state[end] + change);",
  },
  {
    name: "parents-take-all-room",
    checker: "never-stuck",
    file: calls,
    from: "if (usage.jobs === 0) {",
    to: "if (false) {",
  },
  {
    name: "levels-have-one-share",
    checker: "never-stuck",
    file: batches,
    from: "usageOf(id: string): TenantUsage {",
    to: 'usageOf(id: string): TenantUsage { id = "1";',
  },
  {
    name: "repeated-pages-are-added",
    checker: "child-once",
    file: calls,
    from: "page?.number === pages && !isSealed",
    to: "page?.number <= pages",
  },
  {
    name: "evicted-batches-begin-again",
    checker: "child-once",
    file: batches,
    from: "this.raiseFence(batch.sequence ?? 0);",
    to: "",
  },
  {
    name: "failover-lowers-the-fence",
    checker: "child-once",
    file: "sidecar/work/queue/demand-queue.ts",
    from: "this.#state.store.batches.raiseFence(numbers.lastSequence);",
    to: "",
  },
  {
    name: "awaited-batches-are-evicted",
    checker: "batch-lost",
    file: batches,
    from: "else this.#awaited.add(batch);",
    to: "else this.#saved.add(batch);",
  },
  {
    name: "pages-ignore-their-share",
    checker: "shares",
    file: calls,
    from: "if (!fitsShare(state, id, growth)) return false;",
    to: "",
  },
  {
    name: "saves-do-not-wait-for-the-backup",
    checker: "checkpoint",
    file: "sidecar/work/queue/held-effects.ts",
    from: "    this.#uncommitted.add(effects, position);",
    to: `const isSaved = (it) => it.message?.kind.case === "saved";
      this.#uncommitted.add(effects.filter((it) => !isSaved(it)), position);
      this.early = [...(this.early ?? []), ...effects.filter(isSaved)];
      const release = UncommittedEffects.prototype.release.bind(this.#uncommitted);
      this.#uncommitted.release = (at) => [...this.early.splice(0), ...release(at)];`,
  },
  {
    name: "saves-are-no-records",
    checker: "checkpoint",
    file: "sidecar/work/queue/demand-protocol.ts",
    from: "store.markChanged(job);",
    to: "",
  },
];
