/** Plausible bugs that no short simulation catches. `checker` is the unit test file that does. */
import type { SourceBreak } from "../../sim/breaks/install-break.ts";

const log = "sidecar/work/log/write-ahead-log.ts";
const powerCutTest = "test/unit/sidecar/work/log/write-ahead-log.power-cut.test.ts";

export const mutations: readonly SourceBreak[] = [
  {
    name: "commit-does-not-sync",
    checker: powerCutTest,
    file: log,
    from: "if (isSynced) await this.#active?.handle.datasync();",
    to: "",
  },
  {
    name: "compaction-does-not-sync-its-copies",
    checker: powerCutTest,
    file: log,
    from: "await this.#appendLock.run(async () => this.#active?.handle.datasync());",
    to: "",
  },
  {
    name: "compaction-does-not-sync-the-folder",
    checker: powerCutTest,
    file: log,
    from: "await this.#syncFolder();\n    await this.#fs.rm(",
    to: "await this.#fs.rm(",
  },
  {
    name: "vote-does-not-store-its-term",
    checker: "test/unit/sidecar/sessions/protocol/election.test.ts",
    file: "sidecar/sessions/protocol/election.ts",
    from: "this.#owner.raiseTerm(partition, term);",
    to: "void partition;",
  },
  {
    name: "recovery-does-not-sync",
    checker: powerCutTest,
    file: log,
    from: "this.#syncRecovered();",
    to: "",
  },
  {
    // Both layout mutations change the writer and the reader alike, so a round trip still passes.
    name: "log-layout-changes",
    checker: "test/unit/sidecar/work/log/write-ahead-log.layout.test.ts",
    file: "sidecar/work/log/log-frames.ts",
    from: "const tombstone = 0xffff_ffff;",
    to: "const tombstone = 0xffff_fffe;",
  },
  {
    name: "mover-evicts-without-looking-again",
    checker: "test/unit/operator/controller/loops/relief-mover.test.ts",
    file: "operator/controller/loops/relief-mover.ts",
    from: "this.observe(tier).choose(",
    to: "spreading.choose(",
  },
  {
    name: "owners-ignore-hosts",
    checker: "test/unit/sidecar/sessions/ring/owners.test.ts",
    file: "sidecar/sessions/ring/owners.ts",
    from: "Number(isNewZone) + Number(isNewHost)",
    to: "Number(isNewZone)",
  },
  {
    name: "failover-starts-a-delay-again",
    checker: "test/unit/sidecar/work/queue/restore.test.ts",
    file: "sidecar/work/queue/restore.ts",
    from: "store.add(item, recordedAtMs + Math.min(",
    to: "store.add(item, nowMs + Math.min(",
  },
  {
    name: "spread-ignores-hosts",
    checker: "test/unit/sidecar/work/replication/spread.test.ts",
    file: "sidecar/work/replication/spread.ts",
    from: "({ host }) => host !== self.host",
    to: "(it) => it !== self",
  },
  {
    name: "record-layout-changes",
    checker: "test/unit/sidecar/sessions/store/record-bytes.layout.test.ts",
    file: "sidecar/sessions/store/record-bytes.ts",
    from: "expiresAt: 24,\n  hardExpiresAt: 32,",
    to: "expiresAt: 32,\n  hardExpiresAt: 24,",
  },
  {
    name: "failover-loses-the-deadline",
    checker: "test/unit/sidecar/work/queue/item-record.failover.test.ts",
    file: "sidecar/work/queue/item-record.ts",
    from: "nowMs + clampMs(record.deadlineInMs)",
    to: "Infinity",
  },
  {
    name: "redrive-undoes-a-newer-request",
    checker: "test/unit/sidecar/work/items/unique-keys.test.ts",
    file: "sidecar/work/items/unique-keys.ts",
    from: "dead.isSuperseded = true;",
    to: "",
  },
  {
    name: "script-commits-over-a-change",
    checker: "test/unit/sidecar/sessions/api/redis/scripts.test.ts",
    file: "sidecar/sessions/protocol/operations.ts",
    from: "if (hasChanged) break;",
    to: "",
  },
  {
    name: "script-misses-a-longer-ttl",
    checker: "test/unit/sidecar/sessions/api/redis/scripts.test.ts",
    file: "sidecar/sessions/protocol/operations.ts",
    from: "live?.ownTtlMs === undefined ? 0 : live.expiresAtMs",
    to: "0",
  },
  {
    name: "deletion-overtakes-writes",
    checker: "test/unit/sidecar/sessions/api/redis/dispatcher.test.ts",
    file: "sidecar/sessions/api/redis/dispatcher.ts",
    from: "mustWait && this.#lastOfKey.size > 0",
    to: "false",
  },
  {
    name: "seqlock-has-no-read-barrier",
    checker: "test/unit/sidecar/sessions/table/set-locks.memory-order.test.ts",
    file: "sidecar/sessions/table/set-locks.ts",
    from: "this.#memory.readBarrier();",
    to: "",
  },
  {
    name: "newer-tags-push-out-a-retained-one",
    checker: "test/unit/sidecar/sessions/protocol/next-record.tags.test.ts",
    file: "sidecar/sessions/protocol/retained-tags.ts",
    from: "retained.slice(0, maxFormerTags)",
    to: "retained.slice(-maxFormerTags)",
  },
  {
    name: "closed-front-loses-its-lease-early",
    checker: "test/unit/sidecar/sessions/protocol/leases.test.ts",
    file: "sidecar/sessions/protocol/leases.ts",
    from: "return isOpen || leaseEndMs > nowMs;",
    to: "return isOpen || leaseEndMs > nowMs + 500;",
  },
];
