/** A pod of the Demand: a `QueuePod` and its program. */
import { hashOf } from "../../../runtime/text-hash.ts";
import type { PodMessage } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Member, TermRequest } from "../../../sidecar/terms/queue-term.ts";
import { removedRetentionMs } from "../../../sidecar/work/host/demands.ts";
import { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { chargeOf } from "../../../sidecar/work/core/memory-charge.ts";
import { JobIdIssuer } from "../../../sidecar/work/core/job-id.ts";
import {
  QueuePod,
  type QueuePodEffect,
  type QueuePodInput,
} from "../../../sidecar/work/replication/index.ts";
import { compareContracts, type Transfer } from "../sim-sidecar.ts";
import type { Call, Job } from "./checkers.ts";
import { CheckedPod, skewedSchedule } from "./checked-pod.ts";
import { contract, demandName, maxFillMessageMs, type Dependencies } from "./dependencies.ts";
import type { SimWorker } from "./sim-worker.ts";
import { Ticker } from "./ticker.ts";

const limit = chargeOf(1e9, 0);

/** What a pod does outside the Demand's own pods. */
export interface PodListener {
  requestTerm(pod: SimPod, request: TermRequest): void;
  reportChanged(pod: SimPod): void;
  /** A stopping pod is no longer needed. */
  canEnd(pod: SimPod): void;
}

export class SimPod extends CheckedPod {
  readonly engine: QueuePod;
  readonly isOfKubernetesJob: boolean;
  readonly isInterim: boolean;
  /** Present if the pod is a worker's. Both end together. */
  readonly worker: SimWorker | undefined;
  /** Whether a Capability selects this worker's pod. */
  isSelectedWorker = true;
  /** Whether the Demand selects this producer's pod. */
  isSelectedProducer = true;
  /** False once its program only waits for outcomes. */
  isAdding = true;
  isStopping = false;
  hurtUntilMs = 0;
  /** The last term in which a primary has told this pod that it is proposed, and since when. */
  proposed = { term: 0, atMs: 0 };
  readonly #dependencies: Dependencies;
  readonly #listener: PodListener;
  readonly #ticker: Ticker<QueuePodInput, QueuePodEffect>;
  readonly #calls = new Map<number, Call>();
  readonly #options: DemandOptions;
  #lastNumber = 0;
  #hasDemand = true;
  #lingersUntilMs = 0;
  #whenDrained: { readonly queueId: number | undefined } | undefined;
  /** The stream with which this pod fills another, by the id of that pod. */
  readonly #fills = new Map<string, number>();

  constructor(
    self: Member,
    dependencies: Dependencies,
    listener: PodListener,
    {
      isOfKubernetesJob = false,
      isInterim = false,
      worker,
    }: Partial<Pick<SimPod, "isOfKubernetesJob" | "isInterim" | "worker">> = {},
  ) {
    super(self, dependencies);
    this.#dependencies = dependencies;
    this.#listener = listener;
    this.isOfKubernetesJob = isOfKubernetesJob;
    this.isInterim = isInterim;
    this.isSelectedProducer = !isInterim;
    this.worker = worker;
    const { calendar, schedules } = skewedSchedule(dependencies);
    const options = { ...dependencies.options, schedules };
    this.#options = options;
    const idIssuer = new JobIdIssuer(self, new Uint8Array(16)).of(demandName);
    const random = dependencies.random.fork();
    const createQueue = (queueId: number): DemandQueue =>
      new DemandQueue(
        { name: demandName, contract, options },
        {
          ...{ self, idIssuer, random, queueId, calendar },
          hashOf,
          digestOf: (request) => request.subarray(0, 2).join(),
          compareContracts,
        },
      );
    const terms = () => Array.from({ length: 50 }, () => this.engine.term ?? []).flat();
    const spread = dependencies.isCrowded
      ? { demand: demandName, terms, calmMs: 2_000 }
      : undefined;
    const components = { self, idIssuer, random, options: () => options, createQueue, spread };
    const { world, slice, others, saved } = dependencies;
    const memory = () => others && { ...self, limit, others, isCritical: false };
    const engine = new QueuePod({ ...components, memory, saved, sliceRecords: slice.records });
    const paced = {
      begin: engine.begin.bind(engine),
      take: engine.take.bind(engine),
      finish: engine.finish.bind(engine),
      nextDeadlineMs: () =>
        engine.hasSlicesLeft ? world.nowMs + slice.ms : engine.nextDeadlineMs(),
    };
    this.engine = engine;
    this.#ticker = new Ticker(paced, this, dependencies.gatherMs, (effects) => {
      for (const effect of effects) this.#perform(effect);
      this.#endIfDrained();
    });
  }

  override get isHibernating(): boolean {
    return this.engine.isHibernating;
  }

  /** Whether only other Demands keep it alive. */
  get isLingering(): boolean {
    return this.engine.isDrained && this.world.nowMs <= this.#lingersUntilMs;
  }

  /** The queue that it knew when it first had drained. A term that comes later is too late. */
  get lastQueueId(): number | undefined {
    return (this.#whenDrained ?? { queueId: this.queueId }).queueId;
  }

  protected get queueId(): number | undefined {
    return this.engine.term?.queueId;
  }

  handle(input: QueuePodInput): void {
    const kind = input.type === "podMessage" ? input.message.kind : undefined;
    if (kind?.case === "changes" && kind.value.proposedIn > this.proposed.term) {
      this.proposed = { term: kind.value.proposedIn, atMs: this.world.nowMs };
    }
    this.#ticker.handle(input);
  }

  /** The operator gives a worker the Demand, or takes it away. */
  configure(hasDemand: boolean): void {
    if (hasDemand === this.#hasDemand) return;
    this.#hasDemand = hasDemand;
    const untilMs = this.world.nowMs + removedRetentionMs;
    const options = this.#options;
    this.handle(hasDemand ? { type: "configure", contract, options } : { type: "remove", untilMs });
  }

  /** The pod begins to stop, and its program ends some time later. */
  stop(programMs = 0): void {
    const { lingerMs = 0 } = this.#dependencies;
    this.isStopping = true;
    this.#lingersUntilMs = this.world.nowMs + lingerMs;
    if (lingerMs > 0) this.world.after(lingerMs, () => this.run(() => this.#endIfDrained()));
    this.run(() => this.handle({ type: "stopping" }));
    this.world.after(programMs, () => this.run(() => this.handle({ type: "drain" })));
  }

  /** The program adds a job. */
  add(job: Job, isRepeat: boolean): void {
    const { tenant, idempotencyKey, orderingKey, producerId } = job;
    const origin = { number: job.number + 1, confirmedThrough: 0, isRepeat };
    const caller = {
      ...(producerId !== undefined && { origin: { producerId, ...origin } }),
      withoutOutcome: this.#dependencies.watchesLate,
    };
    const options = {
      ...(tenant !== undefined && { tenant }),
      ...(idempotencyKey !== undefined && { idempotencyKey }),
      ...(job.number % 2 === 1 && { kind: "odd" }),
      ...(orderingKey !== undefined && { orderingKey }),
      ...this.#dependencies.promises.costs.optionsOf(job.number),
    };
    this.#lastNumber += 1;
    this.#calls.set(this.#lastNumber, this.#dependencies.promises.addBegan(job, this));
    const request = new Uint8Array(this.#dependencies.requestBytes);
    request.set([job.number >> 8, job.number]);
    const call = this.#lastNumber;
    this.handle({ type: "add", call, request, options, caller });
    if (this.#dependencies.cancelsAdds === true && job.number % 3 !== 0) {
      const afterMs = this.#dependencies.gatherMs + 1;
      this.world.after(afterMs, () => this.run(() => this.#cancelAdd(call)));
    }
  }

  /** The records of a fill take time. Later changes are few, and take none. */
  protected override transferOf(_demand: string, to: string, { kind }: PodMessage): Transfer {
    if (kind.case !== "changes" || kind.value.records === undefined) return {};
    const { index, base, records } = kind.value;
    if (index === 1 && base === undefined) this.#fills.set(to, records.stream);
    if (this.#fills.get(to) !== records.stream) return {};
    if (records.isCaughtUp) this.#fills.delete(to);
    const recordsMs = records.records.length * this.#dependencies.recordMs;
    return { transferMs: Math.min(maxFillMessageMs, recordsMs) };
  }

  /** The caller goes away, unless it has its response. The job may exist all the same. */
  #cancelAdd(number: number): void {
    const call = this.#calls.get(number);
    if (call === undefined) return;
    this.#calls.delete(number);
    this.#dependencies.promises.addCancelled(call);
    this.handle({ type: "addCancelled", call: number });
  }

  #endIfDrained(): void {
    if (this.engine.isDrained) this.#whenDrained ??= { queueId: this.queueId };
    const isDone = this.engine.isDrained && this.#calls.size === 0;
    if (isDone && this.world.nowMs >= this.#lingersUntilMs) this.#listener.canEnd(this);
  }

  #perform(effect: QueuePodEffect): void {
    const { promises } = this.#dependencies;
    this.carry(effect);
    if (effect.type === "reply") {
      const call = this.#calls.get(effect.call);
      this.#calls.delete(effect.call);
      if (call !== undefined) promises.addEnded(call, effect.reply);
      if (this.#dependencies.watchesLate && effect.reply.kind === "added") {
        const { id } = effect.reply;
        this.world.after(1, () => this.run(() => this.handle({ type: "watchJob", id })));
      }
    } else if (effect.type === "requestTerm") {
      this.#listener.requestTerm(this, effect.request);
    } else if (effect.type === "reportChanged") {
      this.#listener.reportChanged(this);
    }
  }
}
