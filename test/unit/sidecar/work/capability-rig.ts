/** Runs a CapabilityPool on a fake clock. The test acts as its demands. */
import { create } from "@bufbuild/protobuf";
import {
  type Delivery,
  type Lease,
  LeaseSchema,
  SettledStatus,
  type ToDemand,
  ToWorkerSchema,
} from "../../../../proto/gen/spillway/work/v1/work_pb.ts";
import type {
  Candidate,
  CapabilityEffect,
  CapabilityInput,
  CapabilityReply,
  PulledJob,
  Settlement,
} from "../../../../sidecar/work/worker/capability-events.ts";
import type { CapabilityOptions } from "../../../../sidecar/work/worker/capability-options.ts";
import { CapabilityPool } from "../../../../sidecar/work/worker/capability-pool.ts";
import type { JobIdIssuer } from "../../../../sidecar/work/core/job-id.ts";
import { rigContract, rigIdIssuer } from "../../../support/demand-rig.ts";
import { poolOptions } from "../../../support/engine-options.ts";

type Kind = NonNullable<Parameters<typeof create<typeof ToWorkerSchema>>[1]>["kind"];

/** The messages that a worker sends, by kind. */
type SentValues = {
  [Sent in Exclude<ToDemand["kind"], { case: undefined }> as Sent["case"]]: Sent["value"];
};

/** A pool whose clock advances only in `elapse`. */
export class CapabilityRig {
  readonly pool: CapabilityPool;
  nowMs = 1_000;
  /** Every effect since the start. */
  readonly effects: CapabilityEffect[] = [];
  #call = 0;
  #tick: CapabilityInput[] | undefined;
  readonly #candidates = new Map<string, Candidate>();

  constructor(options: Partial<CapabilityOptions> = {}, random = 0.5) {
    this.pool = new CapabilityPool(
      {
        name: "resize",
        contract: rigContract,
        options: poolOptions({ joinJitterMs: 0, lingerMs: 0, ...options }),
      },
      { self: { nodeId: "worker-0", incarnation: 3 }, random: { next: () => random } },
    );
  }

  /** Handles one input as a tick. Inside `tick`, it adds the input to that batch instead. */
  handle(input: CapabilityInput): CapabilityEffect[] {
    if (this.#tick !== undefined) {
      this.#tick.push(input);
      return [];
    }
    const effects = this.pool.handle(input, this.nowMs);
    this.effects.push(...effects);
    return effects;
  }

  /** Handles all inputs that the callback sends as one tick. */
  tick(sendInputs: () => void): CapabilityEffect[] {
    const inputs: CapabilityInput[] = [];
    this.#tick = inputs;
    sendInputs();
    this.#tick = undefined;
    this.pool.begin(this.nowMs);
    for (const input of inputs) this.pool.take(input, this.nowMs);
    const effects = this.pool.finish(this.nowMs);
    this.effects.push(...effects);
    return effects;
  }

  /** Lets time pass, stopping at each deadline of the pool. */
  elapse(ms: number): CapabilityEffect[] {
    const untilMs = this.nowMs + ms;
    const effects: CapabilityEffect[] = [];
    for (;;) {
      const deadlineMs = this.pool.nextDeadlineMs();
      if (deadlineMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, deadlineMs);
      effects.push(...this.pool.advance(this.nowMs));
    }
    this.nowMs = untilMs;
    this.effects.push(...effects);
    return effects;
  }

  /** Makes a demand known. */
  announce(nodeId: string, fields: Partial<Candidate> = {}): void {
    const candidate: Candidate = {
      nodeId,
      incarnation: 1,
      demand: "thumbs",
      desired: 1,
      max: 10,
      connected: 0,
      ...fields,
    };
    this.#candidates.set(`${nodeId}/${candidate.demand}`, candidate);
    this.handle({ type: "candidates", candidates: [...this.#candidates.values()] });
  }

  /** Forgets the announcements of a node. */
  withdraw(nodeId: string): void {
    for (const [key, candidate] of this.#candidates) {
      if (candidate.nodeId === nodeId) this.#candidates.delete(key);
    }
    this.handle({ type: "candidates", candidates: [...this.#candidates.values()] });
  }

  /** Announces a demand and connects to its node. The worker then sends Hello. */
  connect(nodeId: string, fields: Partial<Candidate> = {}): RigDemand {
    this.announce(nodeId, fields);
    this.handle({ type: "connectionUp", nodeId, incarnation: fields.incarnation ?? 1 });
    return this.lastChannel(nodeId);
  }

  /** Connects to a demand, which admits the worker. */
  join(nodeId: string, fields: Partial<Candidate> = {}): RigDemand {
    const demand = this.connect(nodeId, fields);
    demand.admit();
    return demand;
  }

  /** The channel that was opened last to a node. */
  lastChannel(nodeId: string): RigDemand {
    for (let index = this.effects.length - 1; index >= 0; index--) {
      const effect = this.effects[index];
      if (effect?.type === "openChannel" && effect.nodeId === nodeId) {
        return new RigDemand(this, effect.channelId, nodeId);
      }
    }
    throw new Error(`no channel to ${nodeId} was opened`);
  }

  /** The number of channels opened since the start. */
  openedChannels(): number {
    return this.effects.filter(({ type }) => type === "openChannel").length;
  }

  pull(max = 1, waitMs = 1_000, presence?: string): number {
    this.#call += 1;
    const call = this.#call;
    this.handle({ type: "pull", call, max, waitMs, ...(presence !== undefined && { presence }) });
    return call;
  }

  leaseAction(lease: string, action: Settlement): number {
    this.#call += 1;
    this.handle({ type: "leaseAction", call: this.#call, lease, action });
    return this.#call;
  }

  reply(call: number): CapabilityReply | undefined {
    for (const effect of this.effects) {
      if (effect.type === "reply" && effect.call === call) return effect.reply;
    }
    return undefined;
  }

  /** The jobs that a pull returned. */
  pulled(call: number): readonly PulledJob[] {
    const reply = this.reply(call);
    if (reply?.kind !== "pulled") throw new Error(`not pulled: ${JSON.stringify(reply)}`);
    return reply.jobs;
  }

  snapshot(): ReturnType<CapabilityPool["snapshot"]> {
    return this.pool.snapshot(this.nowMs);
  }
}

/** A demand's end of one channel. */
export class RigDemand {
  readonly channel: number;
  readonly nodeId: string;
  readonly #rig: CapabilityRig;
  readonly #idIssuer: JobIdIssuer;

  constructor(rig: CapabilityRig, channel: number, nodeId: string) {
    this.#rig = rig;
    this.channel = channel;
    this.nodeId = nodeId;
    this.#idIssuer = rigIdIssuer(nodeId, 1);
  }

  send(kind: Kind): CapabilityEffect[] {
    const message = create(ToWorkerSchema, { kind });
    return this.#rig.handle({ type: "message", channelId: this.channel, message });
  }

  admit(renewed: readonly Lease[] = [], incarnation = 1): CapabilityEffect[] {
    const value = {
      incarnation: BigInt(incarnation),
      leaseDurationMs: 15_000,
      maxRuntimeMs: 600_000,
      renewed: [...renewed],
      workers: { desired: 1, max: 10, connected: 1 },
    };
    return this.send({ case: "admit", value });
  }

  full(retryAfterMs = 1_000): CapabilityEffect[] {
    const workers = { desired: 1, max: 1, connected: 1 };
    return this.send({ case: "full", value: { retryAfterMs, workers } });
  }

  deliver(...sequences: number[]): CapabilityEffect[] {
    const jobs = sequences.map((sequence) => this.#delivery(sequence));
    return this.send({ case: "deliver", value: { jobs } });
  }

  /** Delivers job 1 with other fields than usual. */
  deliverWith(
    fields: Partial<Pick<Delivery, "traceparent" | "kind" | "batch" | "usesSpare" | "isSparse">>,
  ): CapabilityEffect[] {
    return this.send({ case: "deliver", value: { jobs: [{ ...this.#delivery(1), ...fields }] } });
  }

  settled(
    sequence: number,
    state = "done",
    status: SettledStatus = SettledStatus.ACCEPTED,
  ): CapabilityEffect[] {
    return this.send({
      case: "settled",
      value: { leases: [{ sequence: BigInt(sequence), delivery: 1 }], status, state },
    });
  }

  cancel(sequence: number): CapabilityEffect[] {
    const value = { lease: { sequence: BigInt(sequence), delivery: 1 }, reason: "cancelled" };
    return this.send({ case: "cancel", value });
  }

  backlog(ready: number): CapabilityEffect[] {
    return this.send({ case: "backlog", value: { ready } });
  }

  /** Confirms the last limit. */
  creditTaken(): CapabilityEffect[] {
    const credits = this.received("credit");
    const revision = credits.at(-1)?.revision ?? 0n;
    return this.send({ case: "creditTaken", value: { revision, delivered: 0n } });
  }

  /** Messages of one kind that it got. */
  received<K extends keyof SentValues>(name: K): SentValues[K][] {
    return this.#rig.effects.flatMap((effect) =>
      effect.type === "send" &&
      effect.channelId === this.channel &&
      effect.message.kind.case === name
        ? [effect.message.kind.value as SentValues[K]]
        : [],
    );
  }

  /** The last credit limit that it received. */
  limit(): number {
    return Number(this.received("credit").at(-1)?.limit ?? 0n);
  }

  #delivery(sequence: number) {
    return {
      lease: { sequence: BigInt(sequence), delivery: 1 },
      id: this.#idIssuer.write(sequence),
      request: new Uint8Array([sequence]),
      attempt: 1,
      traceparent: "",
    };
  }
}

/** A lease by its numbers. */
export function firstDelivery(sequence: number): Lease {
  return create(LeaseSchema, { sequence: BigInt(sequence), delivery: 1 });
}
