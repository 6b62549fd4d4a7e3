/** Runs a DemandQueue on a fake clock. The test acts as its workers. */
import { hashOf } from "../../runtime/text-hash.ts";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { ChangeTenantSchema } from "../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  ApplicationErrorSchema,
  type Delivery,
  type Lease,
  LeaseSchema,
  ReleaseCause,
  type Saved,
  type SettledStatus,
  type ToDemand,
  ToDemandSchema,
  type ToWorker,
} from "../../proto/gen/spillway/work/v1/work_pb.ts";
import type { JobFilter } from "../../sidecar/work/jobs/job-filter.ts";
import type {
  Bulk,
  BulkSlice,
  DemandEffect,
  DemandInput,
  DemandReply,
  WorkPeer,
} from "../../sidecar/work/queue/demand-events.ts";
import { DemandQueue } from "../../sidecar/work/queue/demand-queue.ts";
import type { JobInfo } from "../../sidecar/work/core/job.ts";
import { chargeOf, noCharge } from "../../sidecar/work/core/memory-charge.ts";
import type { Calendar, ContractComparer, PayloadCheck } from "../../sidecar/work/core/ports.ts";
import { JobIdIssuer } from "../../sidecar/work/core/job-id.ts";
import type { WorkContract } from "../../sidecar/contract/work-contract.ts";
import { queueOptions, type PartialDemandOptions } from "./engine-options.ts";
import { splitAdd, type TestAdd } from "./split-add.ts";
import { jobIn } from "../../sidecar/work/jobs/state-records.ts";

/** The contract that both sides have unless a test says otherwise. */
export const rigContract: WorkContract = {
  request: "test.Request",
  response: "test.Response",
  contractHash: new Uint8Array(32).fill(1),
  descriptorSet: new Uint8Array([9]),
};

/** The job id issuer of a node, with a key of zeros. */
export function rigIdIssuer(nodeId: string, incarnation: number): JobIdIssuer {
  return new JobIdIssuer({ nodeId, incarnation }, new Uint8Array(16));
}

type Kind = NonNullable<Parameters<typeof create<typeof ToDemandSchema>>[1]>["kind"];

type WithoutCall<Input> = Input extends { readonly call: number } ? Omit<Input, "call"> : never;

/** A call to a queue, without its number. */
export type CallInput = WithoutCall<DemandInput>;

/** A queue whose clock advances only in `elapse`. */
export class DemandRig {
  readonly queue: DemandQueue;
  nowMs = 1_000;
  /** Every effect since the start. */
  readonly effects: DemandEffect[] = [];
  readonly #options: PartialDemandOptions;
  #call = 0;
  #channel = 0;
  #tick: DemandInput[] | undefined;

  constructor(
    options: PartialDemandOptions = {},
    extra: {
      readonly self?: WorkPeer;
      readonly random?: number;
      readonly queueId?: number;
      readonly calendar?: Calendar;
      readonly results?: PayloadCheck;
      readonly compareContracts?: ContractComparer;
    } = {},
  ) {
    const { self = { nodeId: "web-0", incarnation: 7 } } = extra;
    this.#options = options;
    this.queue = new DemandQueue(
      { name: "thumbs", contract: rigContract, options: queueOptions(options) },
      {
        self,
        idIssuer: rigIdIssuer(self.nodeId, self.incarnation),
        random: { next: () => extra.random ?? 0.5 },
        ...(extra.calendar !== undefined && { calendar: extra.calendar }),
        ...(extra.queueId !== undefined && { queueId: extra.queueId }),
        hashOf,
        digestOf: (request) => request.join(),
        ...(extra.results !== undefined && { results: extra.results }),
        compareContracts:
          extra.compareContracts ?? (() => ({ difference: "all of it", isVerified: true })),
      },
    );
  }

  /** Handles one input as a tick. Inside `tick`, it adds the input to that batch instead. */
  handle(input: DemandInput): DemandEffect[] {
    if (this.#tick !== undefined) {
      this.#tick.push(input);
      return [];
    }
    const effects = this.queue.handle(input, this.nowMs);
    this.effects.push(...effects);
    return effects;
  }

  /** Gives the queue a pod that has this much memory for it. Its reserve is an eighth more. */
  limitMemory(bytes: number): void {
    const limit = chargeOf(bytes, 0);
    this.queue.setMemories([{ nodeId: "web-0", limit, others: noCharge }]);
  }

  setPaused(paused: boolean): void {
    const options = queueOptions({ ...this.#options, paused });
    this.handle({ type: "configure", contract: rigContract, options });
  }

  /** Handles all inputs that the callback sends as one tick. */
  tick(sendInputs: () => void): DemandEffect[] {
    const inputs: DemandInput[] = [];
    this.#tick = inputs;
    sendInputs();
    this.#tick = undefined;
    this.queue.begin(this.nowMs);
    for (const input of inputs) this.queue.take(input, this.nowMs);
    const effects = this.queue.finish(this.nowMs);
    this.effects.push(...effects);
    return effects;
  }

  /** Lets time pass, stopping at each deadline of the queue. */
  elapse(ms: number): DemandEffect[] {
    const untilMs = this.nowMs + ms;
    const effects: DemandEffect[] = [];
    for (;;) {
      const deadlineMs = this.queue.nextDeadlineMs();
      if (deadlineMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, deadlineMs);
      effects.push(...this.queue.advance(this.nowMs));
    }
    this.nowMs = untilMs;
    this.effects.push(...effects);
    return effects;
  }

  /** Adds a job. @returns the reply, or undefined while the add waits for capacity. */
  tryAdd(
    options: TestAdd = {},
    request: Uint8Array = new Uint8Array([1]),
  ): DemandReply | undefined {
    this.#call += 1;
    const effects = this.handle({ type: "add", call: this.#call, request, ...splitAdd(options) });
    return replyIn(effects, this.#call);
  }

  /** Adds a job that must be accepted. @returns its sequence. */
  add(options: TestAdd = {}, request?: Uint8Array): number {
    const reply = this.tryAdd(options, request);
    if (reply?.kind !== "added") throw new Error(`not added: ${JSON.stringify(reply)}`);
    return reply.sequence;
  }

  cancel(sequence: number): DemandReply | undefined {
    return this.call({ type: "cancel", sequence });
  }

  wake(sequence: number): DemandReply | undefined {
    return this.call({ type: "wake", sequence });
  }

  redrive(sequence: number, restart?: boolean): DemandReply | undefined {
    return this.call({ type: "redrive", sequence, restart });
  }

  /** Makes a call with the next number. */
  call(input: CallInput): DemandReply | undefined {
    this.#call += 1;
    return replyIn(this.handle({ ...input, call: this.#call }), this.#call);
  }

  changeTenant(name: string, kind: MessageInitShape<typeof ChangeTenantSchema>["kind"]) {
    const value = create(ChangeTenantSchema, { name, kind });
    return this.call({ type: "admin", request: { case: "changeTenant", value } });
  }

  resumeTenant(name = ""): DemandReply | undefined {
    return this.changeTenant(name, { case: "resume", value: true });
  }

  /** The record of a job, as it is now. */
  record(sequence: number) {
    return jobIn(this.queue.record(sequence, this.nowMs));
  }

  /** Handles one slice of a bulk call, which must not be refused. */
  bulk(action: Bulk["action"], filter: JobFilter = {}, rest: Partial<Bulk> = {}): BulkSlice {
    const reply = this.call({ type: "bulk", bulk: { action, filter, ...rest } });
    if (reply?.kind !== "slice") throw new Error(`no slice: ${JSON.stringify(reply)}`);
    return reply.slice;
  }

  /** All jobs that match a filter. */
  list(filter: JobFilter = {}): readonly JobInfo[] {
    return this.queue.list(filter, { limit: Infinity, after: 0 }, this.nowMs).jobs;
  }

  /** The sequences of those jobs. */
  sequences(filter: JobFilter = {}): number[] {
    return this.list(filter).map(({ sequence }) => sequence);
  }

  /** The number of the call that was made last. */
  get lastCall(): number {
    return this.#call;
  }

  job(sequence: number): JobInfo {
    const job = this.queue.job(sequence);
    if (job === undefined) throw new Error(`job ${String(sequence)} is not there`);
    return job;
  }

  /** Opens a channel without sending Hello. */
  open(nodeId: string, incarnation = 1): RigWorker {
    this.#channel += 1;
    this.handle({ type: "channelOpened", channelId: this.#channel, peer: { nodeId, incarnation } });
    return new RigWorker(this, this.#channel);
  }

  /** A worker that has sent Hello and granted this much credit. */
  worker(nodeId: string, credit = 0, incarnation = 1): RigWorker {
    const worker = this.open(nodeId, incarnation);
    worker.hello();
    if (credit > 0) worker.credit(credit);
    return worker;
  }
}

/** A worker's end of one channel. */
export class RigWorker {
  readonly channel: number;
  readonly #rig: DemandRig;
  #limit = 0;
  #revision = 0;
  #saves = 0;

  constructor(rig: DemandRig, channel: number) {
    this.#rig = rig;
    this.channel = channel;
  }

  send(kind: Kind): DemandEffect[] {
    const message: ToDemand = create(ToDemandSchema, { kind });
    return this.#rig.handle({ type: "message", channelId: this.channel, message });
  }

  hello(
    fields: {
      readonly contract?: WorkContract;
      readonly capability?: string;
      readonly demand?: string;
      readonly capacity?: number;
      readonly held?: readonly Lease[];
      readonly heldOfIncarnation?: number;
    } = {},
  ): ToWorker["kind"] | undefined {
    const held = [...(fields.held ?? [])];
    const effects = this.send({
      case: "hello",
      value: {
        demand: fields.demand ?? "thumbs",
        ...(fields.contract ?? rigContract),
        capability: fields.capability ?? "resize",
        capacity: fields.capacity ?? 4,
        held,
        heldOfIncarnation: BigInt(fields.heldOfIncarnation ?? (held.length === 0 ? 0 : 7)),
      },
    });
    return sentTo(effects, this.channel).find(({ case: name }) =>
      ["admit", "full", "draining", "incompatible"].includes(name ?? ""),
    );
  }

  /** Raises (or lowers) the credit by so much. */
  credit(by: number): DemandEffect[] {
    this.#limit += by;
    this.#revision += 1;
    const value = { limit: BigInt(this.#limit), revision: BigInt(this.#revision) };
    return this.send({ case: "credit", value });
  }

  /** Everything that was sent to it since the start. */
  received(): ToWorker["kind"][] {
    return sentTo(this.#rig.effects, this.channel);
  }

  /** Jobs that were delivered to it since the start. */
  deliveries(): Delivery[] {
    return this.received().flatMap((kind) => (kind.case === "deliver" ? kind.value.jobs : []));
  }

  /** The lease of the last delivery. */
  lease(): Lease {
    const lease = this.deliveries().at(-1)?.lease;
    if (lease === undefined) throw new Error("nothing was delivered");
    return lease;
  }

  started(lease = this.lease()): void {
    this.send({ case: "started", value: { leases: [lease] } });
  }

  complete(lease = this.lease(), result: Uint8Array = new Uint8Array([9])): RigSettled {
    return settledIn(this.send({ case: "complete", value: { lease, result } }), this.channel);
  }

  fail(
    lease = this.lease(),
    fields: {
      readonly retryable?: boolean;
      readonly delayMs?: number;
      readonly pauseTenantMs?: number;
    } = {},
  ): RigSettled {
    const error = rigError(fields.retryable ?? true);
    const value = {
      lease,
      error,
      ...(fields.delayMs !== undefined && { delayMs: fields.delayMs }),
      ...(fields.pauseTenantMs !== undefined && { pauseTenantMs: fields.pauseTenantMs }),
    };
    return settledIn(this.send({ case: "fail", value }), this.channel);
  }

  reject(lease = this.lease()): RigSettled {
    return settledIn(
      this.send({ case: "reject", value: { lease, error: rigError(false) } }),
      this.channel,
    );
  }

  release(lease = this.lease()): RigSettled {
    return settledIn(this.send({ case: "release", value: { lease, reason: "" } }), this.channel);
  }

  /** Gives the job of the last delivery back. */
  sleep(delayMs: number, cause: ReleaseCause = ReleaseCause.SLEEP): RigSettled {
    const value = { lease: this.lease(), delayMs, cause };
    return settledIn(this.send({ case: "release", value }), this.channel);
  }

  /** Sends the next Save. @returns undefined if no Saved has followed. */
  save(data: string | Uint8Array, lease = this.lease(), number = ++this.#saves): Saved | undefined {
    const checkpoint = typeof data === "string" ? new TextEncoder().encode(data) : data;
    const effects = this.send({
      case: "save",
      value: { lease, number: BigInt(number), checkpoint },
    });
    return sentTo(effects, this.channel).find((it) => it.case === "saved")?.value;
  }

  renew(leases = [this.lease()], progress = false, progressText = ""): DemandEffect[] {
    return this.send({ case: "renew", value: { leases, progress, progressText } });
  }

  lost(clean = false): DemandEffect[] {
    return this.#rig.handle({ type: "channelLost", channelId: this.channel, clean });
  }
}

/** The response to a settlement. */
export interface RigSettled {
  readonly status: SettledStatus | undefined;
  readonly state: string | undefined;
}

/** A lease by its numbers. */
export function rigLease(sequence: number, delivery: number): Lease {
  return create(LeaseSchema, { sequence: BigInt(sequence), delivery });
}

/** Messages to a channel among effects. */
export function sentTo(effects: readonly DemandEffect[], channel: number): ToWorker["kind"][] {
  return effects.flatMap((effect) =>
    effect.type === "send" && effect.channelId === channel ? [effect.message.kind] : [],
  );
}

function settledIn(effects: readonly DemandEffect[], channel: number): RigSettled {
  for (const kind of sentTo(effects, channel)) {
    if (kind.case === "settled") return { status: kind.value.status, state: kind.value.state };
  }
  return { status: undefined, state: undefined };
}

function replyIn(effects: readonly DemandEffect[], call: number): DemandReply | undefined {
  for (const effect of effects) {
    if (effect.type === "reply" && effect.call === call) return effect.reply;
  }
  return undefined;
}

function rigError(retryable: boolean): ReturnType<typeof create<typeof ApplicationErrorSchema>> {
  const error = { code: "BAD", message: "it did not work", stack: "at work (worker.ts:1)" };
  return create(ApplicationErrorSchema, { ...error, retryable });
}
