/** A pod of the Demand: a `QueuePod`, its program, and what a host does with its effects. */
import {
  type ToDemand,
  type ToProvider,
  ToProviderSchema,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { PodMessage } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Member, TermRequest } from "../../../sidecar/terms/queue-term.ts";
import { removedRetentionMs } from "../../../sidecar/terms/term-authority.ts";
import { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import type { DemandOptions } from "../../../sidecar/work/items/demand-options.ts";
import { Tickets } from "../../../sidecar/work/core/ticket.ts";
import {
  QueuePod,
  type QueuePodEffect,
  type QueuePodInput,
} from "../../../sidecar/work/replication/index.ts";
import { decodePodMessage, encodePodMessage } from "../../../sidecar/work/wire/pod-codec.ts";
import { SimProcess } from "./partitioned-network.ts";
import type { Call, Job } from "./checkers.ts";
import {
  carried,
  contract,
  demandName,
  firstTimeNumber,
  maxFillMessageMs,
  periodMs,
  type Dependencies,
} from "./dependencies.ts";
import type { SimDisk } from "./sim-disk.ts";
import { Ticker } from "./ticker.ts";

/** The worker's end of a channel. */
export interface ChannelEnd extends SimProcess {
  receive(channelId: number, message: ToProvider | undefined, sentAtMs: number): void;
}

/** What a pod does outside the Demand's own pods. */
export interface PodListener {
  requestTerm(pod: SimPod, request: TermRequest): void;
  reportChanged(pod: SimPod): void;
  /** A stopping pod is no longer needed. */
  canEnd(pod: SimPod): void;
}

/** A schedule on a wall clock that is wrong by up to 2 s. Its request names the due time. */
function skewedSchedule({ world, random }: Dependencies) {
  const skewMs = random.integer(-2_000, 2_000);
  const timeOf = (epochMs: number): number => Math.floor(epochMs / periodMs);
  const calendar = {
    nowEpochMs: () => Math.max(0, world.nowMs + skewMs),
    nextEpochMs: (_: unknown, afterEpochMs: number) => (timeOf(afterEpochMs) + 1) * periodMs,
  };
  const schedule = {
    ...{ name: "report", cron: "*/10 * * * * *", timeZone: "UTC" },
    get request(): Uint8Array {
      const number = firstTimeNumber + timeOf(calendar.nowEpochMs());
      return Uint8Array.of(number >> 8, number);
    },
  };
  return { calendar, schedules: [schedule] };
}

export class SimPod extends SimProcess {
  readonly self: Member;
  readonly engine: QueuePod;
  readonly isEligible: boolean;
  readonly isOfJob: boolean;
  /** Present if the pod is a worker's. Both end together. */
  readonly worker: (ChannelEnd & { drain(): void; end(): void }) | undefined;
  /** Whether a Capability selects this worker's pod. */
  isSelectedWorker = true;
  /** False once its program only waits for outcomes. */
  isAdding = true;
  isStopping = false;
  hurtUntilMs = 0;
  /** The last term in which a primary has told this pod that it is proposed, and since when. */
  proposed = { term: 0, atMs: 0 };
  readonly #dependencies: Dependencies;
  readonly #listener: PodListener;
  readonly #disk: SimDisk | undefined;
  readonly #ticker: Ticker<QueuePodInput, QueuePodEffect>;
  readonly #calls = new Map<number, Call>();
  readonly #channels = new Map<number, { readonly worker: ChannelEnd; readonly id: number }>();
  readonly #options: DemandOptions;
  #lastNumber = 0;
  #hasDemand = true;
  /** The stream with which this pod fills another, by the id of that pod. */
  readonly #fills = new Map<string, number>();

  constructor(
    self: Member,
    dependencies: Dependencies,
    listener: PodListener,
    {
      isEligible = true,
      isOfJob = false,
      disk,
      worker,
    }: Partial<Pick<SimPod, "isEligible" | "isOfJob" | "worker">> & {
      disk?: SimDisk | undefined;
    } = {},
  ) {
    super(self.nodeId, dependencies.world);
    this.self = self;
    this.#dependencies = dependencies;
    this.#listener = listener;
    this.isEligible = isEligible;
    this.isOfJob = isOfJob;
    this.worker = worker;
    this.#disk = disk;
    const { calendar, schedules } = skewedSchedule(dependencies);
    const options = { ...dependencies.options, schedules };
    this.#options = options;
    const tickets = new Tickets(self, new Uint8Array(16)).of(demandName);
    const random = dependencies.random.fork();
    const createQueue = (queueId: number): DemandQueue =>
      new DemandQueue(
        { name: demandName, contract, options },
        {
          ...{ self, tickets, random, queueId, calendar },
          digestOf: (request) => request.subarray(0, 2).join(),
          compareContracts: () => ({ difference: undefined, isVerified: true }),
        },
      );
    const terms = () => Array.from({ length: 50 }, () => this.engine.term ?? []).flat();
    const spread = dependencies.isCrowded
      ? { demand: demandName, terms, calmMs: 2_000 }
      : undefined;
    const components = { self, tickets, random, options: () => options, createQueue, spread };
    const { world, slice } = dependencies;
    const engine = new QueuePod({ ...components, sliceRecords: slice.records }, disk?.mount());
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
      if (this.engine.isDrained && this.#calls.size === 0) listener.canEnd(this);
    });
  }

  override get isQuiescent(): boolean {
    return this.engine.isQuiescent;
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
    if (hasDemand) this.#listener.reportChanged(this);
  }

  /** The pod begins to stop, and its program ends some time later. */
  stop(programMs = 0): void {
    this.isStopping = true;
    this.run(() => this.handle({ type: "stopping" }));
    this.world.after(programMs, () => this.run(() => this.handle({ type: "drain" })));
  }

  /** The program adds a job. */
  add(job: Job, isRepeat: boolean): void {
    const { idempotencyKey, orderingKey, producerId } = job;
    const origin = { number: job.number + 1, confirmedThrough: 0, isRepeat };
    const options = {
      ...(producerId !== undefined && { origin: { producerId, ...origin } }),
      ...(idempotencyKey !== undefined && { idempotencyKey }),
      ...(orderingKey !== undefined && { orderingKey }),
      withoutOutcome: this.#dependencies.watchesLate,
    };
    this.#lastNumber += 1;
    this.#calls.set(this.#lastNumber, this.#dependencies.promises.addBegan(job, this));
    const request = new Uint8Array(this.#dependencies.requestBytes);
    request.set([job.number >> 8, job.number]);
    this.handle({ type: "add", call: this.#lastNumber, request, options });
  }

  /** A message from a worker. Undefined closes the channel. */
  receive(worker: ChannelEnd, id: number, message: ToDemand | undefined): void {
    let [channelId] =
      [...this.#channels].find(([, it]) => it.worker === worker && it.id === id) ?? [];
    if (channelId === undefined) {
      if (message?.kind.case !== "hello") return;
      channelId = ++this.#lastNumber;
      this.#channels.set(channelId, { worker, id });
      this.handle({
        type: "channelOpened",
        channelId,
        peer: { nodeId: worker.id, incarnation: 1 },
      });
    }
    if (message === undefined) this.#loseChannel(channelId);
    else this.handle({ type: "message", channelId, message });
  }

  connected(peer: SimProcess): void {
    if (peer instanceof SimPod) this.handle({ type: "podConnected", nodeId: peer.id });
  }

  disconnected(peer: SimProcess): void {
    if (peer instanceof SimPod) this.handle({ type: "podDisconnected", nodeId: peer.id });
    for (const [id, { worker }] of this.#channels) if (worker === peer) this.#loseChannel(id);
  }

  #loseChannel(channelId: number): void {
    this.#channels.delete(channelId);
    this.handle({ type: "channelLost", channelId, clean: false });
  }

  /** The records of a fill take time. Later changes are few, and take none. */
  #transferMs(to: string, { kind }: PodMessage): number {
    if (kind.case !== "changes" || kind.value.records === undefined) return 0;
    const { index, base, records } = kind.value;
    if (index === 1 && base === undefined) this.#fills.set(to, records.stream);
    if (this.#fills.get(to) !== records.stream) return 0;
    if (records.isCaughtUp) this.#fills.delete(to);
    return Math.min(maxFillMessageMs, records.records.length * this.#dependencies.recordMs);
  }

  #perform(effect: QueuePodEffect): void {
    const { network, promises } = this.#dependencies;
    if (effect.type === "sendToPod") {
      const { isEncoded } = this.#dependencies;
      const message = isEncoded
        ? decodePodMessage(encodePodMessage(effect.message))
        : effect.message;
      if (message === undefined) throw new Error("a pod has sent a message that others refuse");
      const deliver = (pod: SimProcess): void => {
        if (pod instanceof SimPod) pod.handle({ type: "podMessage", from: this.self, message });
      };
      network.send(this, effect.to, deliver, this.#transferMs(effect.to, message));
    } else if (effect.type === "send" || effect.type === "closeChannel") {
      const channel = this.#channels.get(effect.channelId);
      if (channel === undefined) return;
      const message =
        effect.type === "send"
          ? carried(this.#dependencies, ToProviderSchema, effect.message)
          : undefined;
      if (message === undefined) this.#channels.delete(effect.channelId);
      const grants = message?.kind.case === "deliver" ? message.kind.value.items : [];
      for (const { ticket } of grants) promises.grantSent(ticket, this.engine.term?.queueId);
      const { nowMs } = this.world;
      const { worker, id } = channel;
      network.send(this, worker.id, () => worker.receive(id, message, nowMs));
    } else if (effect.type === "reply") {
      const call = this.#calls.get(effect.call);
      this.#calls.delete(effect.call);
      if (call !== undefined) promises.addEnded(call, effect.reply);
      if (this.#dependencies.watchesLate && effect.reply.kind === "added") {
        const { ticket } = effect.reply;
        this.world.after(1, () => this.run(() => this.handle({ type: "watchTicket", ticket })));
      }
    } else if (effect.type === "outcome") {
      promises.resultSent(effect.item.ticket, this.engine.term?.queueId);
    } else if (effect.type === "addedItemEnded") {
      promises.outcomeArrived(this, effect.ticket, effect.item);
    } else if (effect.type === "writeReplica") {
      this.#disk?.write(this, effect);
    } else if (effect.type === "requestTerm") {
      this.#listener.requestTerm(this, effect.request);
    } else if (effect.type === "reportChanged") {
      this.#listener.reportChanged(this);
    }
  }
}
