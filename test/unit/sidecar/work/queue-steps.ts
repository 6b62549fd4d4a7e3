/** Random histories of one queue with one worker, for properties that are checked from outside. */
import * as fc from "fast-check";
import { recordCodec } from "../../../../proto/gen/codecs/queues-queues.ts";
import type { Delivery, Lease } from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { nextCronEpochMs } from "../../../../runtime/calendar.ts";
import type { DemandQueue, QueueNumbers } from "../../../../sidecar/work/queue/demand-queue.ts";
import type { RestoredRecord } from "../../../../sidecar/work/jobs/state-records.ts";
import type { JobState } from "../../../../sidecar/work/core/job.ts";
import { DemandRig, rigLease, type RigWorker } from "../../../support/demand-rig.ts";
import type { PartialDemandOptions } from "../../../support/engine-options.ts";
import type { AddOptions } from "../../../../sidecar/work/core/add-options.ts";
import { jobIn } from "../../../../sidecar/work/jobs/state-records.ts";

const queueId = 5;
const actions = ["complete", "complete", "fail", "release", "reject", "cancel", "redrive"] as const;

export type Step =
  | { readonly is: "add"; readonly options: AddOptions }
  | { readonly is: "pull" }
  | { readonly is: "failover" }
  | { readonly is: "pass"; readonly ms: number }
  | { readonly is: (typeof actions)[number]; readonly pick: number };

/** Up to 120 steps, whose adds have these options. */
export function stepsOf(options: fc.Arbitrary<AddOptions>): fc.Arbitrary<Step[]> {
  const step = fc.oneof(
    { weight: 10, arbitrary: fc.record({ is: fc.constant("add"), options }) },
    { weight: 10, arbitrary: fc.constant({ is: "pull" }) },
    { weight: 8, arbitrary: fc.record({ is: fc.constantFrom(...actions), pick: fc.nat(20) }) },
    { weight: 4, arbitrary: fc.record({ is: fc.constant("pass"), ms: fc.nat(400) }) },
    { weight: 1, arbitrary: fc.constant({ is: "failover" }) },
  );
  return fc.array(step, { maxLength: 120 });
}

/** What a replica of the queue has. It is not sorted, so the newest record comes first here. */
export function recordsOf(queue: DemandQueue, nowMs: number) {
  return queue
    .sequences()
    .toReversed()
    .flatMap((sequence) => {
      const record = queue.record(sequence, nowMs);
      return record === undefined ? [] : { record, recordedAtMs: nowMs, sequence };
    });
}

/** Takes all steps of a restore. */
export function restoreAtOnce(
  { queue, nowMs }: DemandRig,
  records: readonly RestoredRecord[],
  numbers: QueueNumbers,
): void {
  Array.from(queue.restore(records, numbers, nowMs));
  queue.resume(nowMs);
}

/** Lets a new queue continue another one under the same numbers, as the next primary does. */
export function restoreQueue({ queue, nowMs }: DemandRig, to: DemandRig): DemandRig {
  to.nowMs = Math.max(to.nowMs, nowMs);
  restoreAtOnce(to, recordsOf(queue, nowMs), queue.numbers);
  to.queue.advance(to.nowMs);
  return to;
}

/** A job as its producer and its worker have seen it. */
export interface SeenJob {
  readonly id: string;
  readonly options: AddOptions;
  /** The request of each of its grants. */
  readonly granted: number[];
}

/** The worker has a slot for every pull, so no job counts as leased ahead. */
const capacity = 1_000;

/** Plays steps. The worker has credit only during a `pull`, and for one job. */
export class QueuePlayer {
  rig: DemandRig;
  worker: RigWorker;
  /** In the order of adding or redriving. */
  readonly jobs = new Map<string, SeenJob>();
  /** Each add, with the job id that it got. Its request is its index. */
  readonly adds: { readonly options: AddOptions; readonly id: string | undefined }[] = [];
  readonly #options: PartialDemandOptions;
  readonly #sequences = new Map<string, number>();
  #incarnation = 7;

  constructor(options: PartialDemandOptions = {}) {
    this.#options = { lease: { durationMs: 1e9 }, ...options };
    this.rig = new DemandRig(this.#options, { queueId });
    this.worker = this.rig.open("worker-0");
    this.worker.hello({ capacity });
  }

  /** @returns the job that a `pull` got. */
  play(step: Step): SeenJob | undefined {
    if (step.is === "pull") return this.#pull();
    if (step.is === "add") this.#add(step.options);
    else if (step.is === "pass") this.rig.elapse(step.ms);
    else if (step.is === "failover") this.#failOver();
    else this.#act(step.is, step.pick);
    return undefined;
  }

  inState(...states: JobState[]): SeenJob[] {
    return [...this.jobs.values()].filter((job) =>
      states.some((state) => state === this.rig.queue.job(this.sequenceOf(job))?.state),
    );
  }

  sequenceOf({ id }: SeenJob): number {
    return this.#sequences.get(id) ?? 0;
  }

  leaseOf(job: SeenJob): Lease {
    const sequence = BigInt(this.sequenceOf(job));
    const { delivery = 0 } = this.rig.record(Number(sequence)) ?? {};
    return { $typeName: "spillway.work.v1.Lease", sequence, delivery };
  }

  #add(options: AddOptions): void {
    const reply = this.rig.tryAdd(options, Uint8Array.of(this.adds.length));
    this.adds.push({ options, id: reply?.kind === "added" ? reply.id : undefined });
    if (reply?.kind !== "added" || !reply.created) return;
    this.jobs.set(reply.id, { id: reply.id, options, granted: [] });
    this.#sequences.set(reply.id, reply.sequence);
  }

  #pull(): SeenJob | undefined {
    this.rig.effects.length = 0;
    this.worker.credit(1);
    const [delivery] = this.worker.deliveries();
    if (delivery === undefined) this.worker.credit(-1);
    const job = this.jobs.get(delivery?.id ?? "");
    job?.granted.push(delivery?.request[0] ?? -1);
    return job;
  }

  #failOver(): void {
    this.#incarnation += 1;
    const self = { nodeId: "web-0", incarnation: this.#incarnation };
    this.rig = restoreQueue(this.rig, new DemandRig(this.#options, { self, queueId }));
    this.worker = this.rig.open("worker-0");
    const held = this.inState("running").map((job) => this.leaseOf(job));
    this.worker.hello({ capacity, held, heldOfIncarnation: queueId });
  }

  #act(action: (typeof actions)[number], pick: number): void {
    const open: JobState[] = ["ready", "delayed", "running"];
    const states: JobState[] =
      action === "cancel" ? open : [action === "redrive" ? "dead" : "running"];
    const candidates = this.inState(...states);
    const job = candidates[pick % candidates.length];
    if (job === undefined) return;
    // Without a start, a release would return its token.
    if (action === "release") this.worker.started(this.leaseOf(job));
    if (action === "cancel") this.rig.cancel(this.sequenceOf(job));
    else if (action !== "redrive") this.worker[action](this.leaseOf(job));
    else if (this.rig.redrive(this.sequenceOf(job))?.kind === "redriven") {
      this.jobs.delete(job.id);
      this.jobs.set(job.id, job);
    }
  }
}

/** The ready jobs that no earlier open job with the same tenant and ordering key holds back. */
export function unblockedJobs(player: QueuePlayer): SeenJob[] {
  const open = player.inState("ready", "delayed", "running");
  return player.inState("ready").filter((job) => {
    const { tenant, orderingKey: key } = job.options;
    const head = open.find(
      ({ options }) => options.orderingKey === key && options.tenant === tenant,
    );
    return key === undefined || head === job;
  });
}

/** Adds with few tenants, priorities and ordering keys, so that they meet. */
export const mixedAdds: fc.Arbitrary<AddOptions> = fc.record(
  {
    tenant: fc.constantFrom("a", "a", "b", "c"),
    priority: fc.constantFrom(4, 4, 4, 7),
    orderingKey: fc.integer({ min: 1, max: 3 }).map(String),
    delayMs: fc.constantFrom(0, 0, 0, 300),
  },
  { requiredKeys: [] },
);

/** A queue with a worker, whose primary can fail over. The worker keeps its leases then. */
export class FailingOver {
  rig: DemandRig;
  worker: RigWorker;
  readonly #options: PartialDemandOptions;
  #incarnation = 7;

  constructor(options: PartialDemandOptions = {}) {
    this.#options = options;
    this.rig = this.#newRig();
    this.worker = this.rig.open("worker-0");
    this.worker.hello({ capacity });
  }

  /** Grants and starts one job. @returns undefined if none is ready. */
  take(): Delivery | undefined {
    this.rig.effects.length = 0;
    this.worker.credit(1);
    const [delivery] = this.worker.deliveries();
    if (delivery === undefined) this.worker.credit(-1);
    else this.worker.started();
    return delivery;
  }

  /** The next primary gets the records as bytes. */
  failOver(): void {
    const { queue, nowMs } = this.rig;
    const records = encodedRecordsOf(queue, nowMs);
    const held = records.flatMap(({ sequence, record }) => {
      const job = jobIn(record);
      return job?.state === "running" ? rigLease(sequence, job.delivery) : [];
    });
    this.#incarnation += 1;
    this.rig = this.#newRig();
    this.rig.nowMs = nowMs;
    restoreAtOnce(this.rig, records, queue.numbers);
    this.worker = this.rig.open("worker-0");
    this.worker.hello({ capacity, held, heldOfIncarnation: queueId });
  }

  #newRig(): DemandRig {
    const self = { nodeId: "web-0", incarnation: this.#incarnation };
    const calendar = { nowEpochMs: () => this.rig.nowMs, nextEpochMs: nextCronEpochMs };
    return new DemandRig(this.#options, { self, queueId, calendar });
  }
}

/** The records of a queue, after their way through bytes. */
export function encodedRecordsOf(queue: DemandQueue, nowMs: number) {
  return recordsOf(queue, nowMs).flatMap((it) => {
    const bytes = recordCodec.encode({ sequence: 0n, kind: it.record, hasSameRequest: false });
    const { kind } = recordCodec.decode(bytes);
    return kind.case === undefined ? [] : { ...it, record: kind };
  });
}
