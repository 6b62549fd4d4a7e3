import type { SourceBreak } from "./install-break.ts";

const folder = "sidecar/work/replication/";
const engine = "sidecar/work/engine/";

/** Each takes a rule of the replicated queue away, and names the checker that has to notice. */
export const replicationBreaks: readonly SourceBreak[] = [
  {
    name: "term-not-compared",
    checker: "item-lost",
    firstSeed: 525,
    file: "runtime/pure/queue-term.ts",
    from: "after.number !== current.number || ",
    to: "",
  },
  {
    name: "former-primary-is-confirmed",
    checker: "one-ticket",
    firstSeed: 239,
    file: `${folder}queue-pod.ts`,
    from: "    if (term === undefined || this.#primary !== undefined) return;",
    to: `if (term === undefined) return;
      if (!isSameMember(from, term.primary)) {
        const { version: { primarySince }, records: { stream }, index } = changes;
        const kind = { case: "confirmed", value: { primarySince, stream, index } };
        kind.value.$typeName = "spillway.queues.v1.Confirmed";
        const $typeName = "spillway.queues.v1.PodMessage";
        this.#effects.push({ type: "sendToPod", to: from.nodeId, message: { $typeName, kind } });
        return;
      }`,
  },
  {
    name: "nothing-waits-for-the-backup",
    checker: "one-ticket",
    firstSeed: 37,
    file: `${folder}primary.ts`,
    from: "release({ tick: this.#committedTick,",
    to: "release({ tick: Infinity,",
  },
  {
    name: "renewals-do-not-wait",
    checker: "overlap",
    firstSeed: 1046,
    file: `${folder}primary.ts`,
    from: "    this.#uncommitted.add(effects, { tick: this.#tick, write: this.#log?.lastWrite ?? 0 });",
    to: `const isRenewal = (it) => it.message?.kind.case === "renewed";
      this.#uncommitted.add(effects.filter((it) => !isRenewal(it)), { tick: this.#tick, write: 0 });
      const release = UncommittedEffects.prototype.release.bind(this.#uncommitted);
      const early = effects.filter(isRenewal);
      this.#uncommitted.release = (at) => [...early.splice(0), ...release(at)];`,
  },
  {
    name: "primary-drops-its-backup",
    checker: "item-lost",
    firstSeed: 403,
    file: `${folder}primary.ts`,
    from: "it.isNeeded || isGood(it)",
    to: "(it.isNeeded && !isSilent(it, nowMs)) || isGood(it)",
  },
  {
    name: "grants-are-no-records",
    checker: "overlap",
    firstSeed: 325,
    file: `${engine}granting.ts`,
    from: "state.store.markChanged(item);",
    to: "",
  },
  {
    name: "attempts-are-forgotten",
    checker: "attempts",
    firstSeed: 76,
    file: `${engine}restore.ts`,
    from: "  const last = record.lease;",
    to: "  const last = record.lease; item.failed = 0;",
  },
  {
    name: "positions-are-forgotten",
    checker: "order",
    firstSeed: 9,
    file: `${engine}restore.ts`,
    from: "(other.outcomeNumber ?? 0) || one.position - other.position",
    to: "(other.outcomeNumber ?? 0) || other.position - one.position",
  },
  {
    name: "leases-end-with-the-primary",
    checker: "work-goes-on",
    firstSeed: 5,
    file: `${engine}demand-state.ts`,
    from: "this.components.queueId ?? this.components.self.incarnation",
    to: "Number(this.components.self.nodeId.slice(1))",
  },
  {
    name: "one-item-too-many",
    checker: "max-running",
    file: `${engine}limiter.ts`,
    from: "if (running >= (this.#maxRunning.demand",
    to: "if (running > (this.#maxRunning.demand",
  },
  {
    name: "backup-proposed-before-it-is-filled",
    checker: "one-ticket",
    firstSeed: 84,
    file: `${folder}primary.ts`,
    from: 'if (good?.phase.name === "complete") good.propose(',
    to: "good?.propose(",
  },
  {
    name: "proposed-backup-need-not-confirm",
    checker: "one-ticket",
    firstSeed: 177,
    file: `${folder}primary.ts`,
    from: 'if (phase.name !== "filling") tick',
    to: 'if (phase.name === "named") tick',
  },
  {
    name: "proposed-backup-does-not-take-over",
    checker: "needless-loss",
    firstSeed: 1_557,
    file: `${folder}queue-pod.ts`,
    from: "changes.proposedIn === term.number",
    to: "false",
  },
  {
    name: "no-witness-needed",
    checker: "wait",
    firstSeed: 328,
    file: `${folder}witnesses.ts`,
    from: "this.#heardAtMs > silence.sinceMs + inFlightMs",
    to: "true",
  },
  {
    name: "quiescent-backup-never-wakes",
    checker: "wait",
    firstSeed: 108,
    file: `${folder}queue-pod.ts`,
    from: "phase.heardAtMs = nowMs - probeAfterMs;",
    to: "return;",
  },
  {
    name: "stopping-primary-does-not-stay",
    checker: "queue-lost",
    firstSeed: 148,
    file: `${folder}queue-pod.ts`,
    from: "primary: successor, backup: self",
    to: "primary: successor, backup: undefined",
  },
  {
    name: "hand-over-waits-for-the-operator",
    checker: "wait",
    firstSeed: 203,
    file: `${folder}queue-pod.ts`,
    from: "const maxPauseMs = 2_000;",
    to: "const maxPauseMs = Infinity;",
  },
  {
    name: "repeat-has-a-new-ticket",
    checker: "one-ticket",
    file: `${folder}forwarder.ts`,
    from: "pending.map(({ message }) => message);",
    to: `pending.map(({ message }) => {
      const { tickets } = this.#components;
      return { ...message, producerId: String(this.#round), ticket: tickets.write(tickets.next()) };
    });`,
  },
  {
    name: "adds-are-not-repeated",
    checker: "wait",
    file: `${folder}forwarder.ts`,
    from: "pending.map(({ message }) => message);",
    to: "[];",
  },
  {
    name: "outcomes-are-not-asked-for-again",
    checker: "outcome",
    file: `${folder}forwarder.ts`,
    from: "watched: [...this.#watched.values()]",
    to: "watched: []",
  },
  {
    name: "lease-lasts-from-the-sent-renewal",
    checker: "overlap",
    firstSeed: 447,
    file: `${engine}lease-renewal.ts`,
    from: "if (lease.autoRenewed && sentAtMs === undefined) {",
    to: "if (lease.autoRenewed) {",
  },
  {
    name: "pause-counts-as-an-attempt",
    checker: "pause-is-no-attempt",
    firstSeed: 38,
    file: `${engine}settlement.ts`,
    from: "if (isRenewedSinceStall) {",
    to: "if (true) {",
  },
  {
    name: "old-replica-is-dropped",
    checker: "old-replica",
    firstSeed: 74,
    file: `${folder}queue-pod.ts`,
    from: "if (isPair && this.#log === undefined) this.#replica.drop();",
    to: "this.#replica.drop();",
  },
  {
    name: "last-time-is-no-record",
    checker: "time-once",
    file: `${engine}schedules.ts`,
    from: "if (name === undefined || scheduleEpochMs === undefined) return;",
    to: "return;",
  },
  {
    name: "last-time-is-forgotten-in-a-rollout",
    checker: "every-time",
    firstSeed: 15,
    file: `${engine}schedules.ts`,
    from: "progress.lastEpochMs = scheduleEpochMs;",
    to: "progress.lastEpochMs = Math.max(scheduleEpochMs, this.#calendar.nowEpochMs());",
  },
  {
    name: "new-primary-has-tokens",
    checker: "rate",
    firstSeed: 6,
    file: `${engine}demand-queue.ts`,
    from: "store.limiter.dropTokens(nowMs);",
    to: "store.limiter.dropTokens(nowMs - 60_000);",
  },
  {
    name: "held-grants-are-not-counted",
    checker: "rate",
    firstSeed: 4,
    file: `${folder}primary.ts`,
    from: "queue.holdGrants();",
    to: "",
  },
  {
    name: "job-stays-the-primary",
    checker: "job-is-last",
    file: `${folder}queue-pod.ts`,
    from: "isLastChoice || ",
    to: "",
  },
  {
    name: "job-stays-the-backup",
    checker: "job-is-last",
    file: `${folder}primary.ts`,
    from: "2 * Number(witnesses.isOfJob(pod)) + ",
    to: "",
  },
  {
    name: "stopping-backup-waits-in-vain",
    checker: "slow-stop",
    file: `${folder}primary.ts`,
    from: "this.#hasWaitedInVain(good, nowMs) || ",
    to: "",
  },
  {
    name: "starting-pod-is-not-awaited",
    checker: "queue-lost",
    file: `${folder}witnesses.ts`,
    from: "this.#isPodStarting || ",
    to: "",
  },
  {
    name: "last-pod-leaves-its-items",
    checker: "silent-loss",
    file: `${folder}queue-pod.ts`,
    from: "this.queue?.openItems === 0 && ",
    to: "",
  },
  {
    name: "clean-end-is-a-loss",
    checker: "false-loss",
    file: "runtime/pure/term-authority.ts",
    from: 'deadItems === 0 ? "finished" : "abandoned"',
    to: '"abandoned"',
  },
  {
    name: "crash-is-a-clean-end",
    checker: "silent-loss",
    file: "runtime/pure/term-authority.ts",
    from: '{ term, cause: "abandoned" }',
    to: '{ term, cause: "finished" }',
  },
  {
    name: "waiting-pod-backs-off",
    checker: "wait",
    firstSeed: 156,
    file: `${folder}queue-pod.ts`,
    from: "if (this.#farewell !== undefined || this.#isRemoved || this.#ownTerm) return false;",
    to: "return false;",
  },
];
