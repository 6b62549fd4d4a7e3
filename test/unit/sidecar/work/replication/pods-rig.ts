/** The pods of one Demand and their authority, with messages that take no time. */
import { hashOf } from "../../../../../runtime/text-hash.ts";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { PodMessage } from "../../../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import { type Lease, ToDemandSchema } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import {
  type DemandPod,
  grantTerm,
  reviewTerm,
  type Term,
} from "../../../../../sidecar/terms/queue-term.ts";
import type { DemandReply } from "../../../../../sidecar/work/queue/demand-events.ts";
import { DemandQueue } from "../../../../../sidecar/work/queue/demand-queue.ts";
import { type Charge, noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { JobIdIssuer } from "../../../../../sidecar/work/core/job-id.ts";
import {
  QueuePod,
  type QueuePodComponents,
  type QueuePodEffect,
  type QueuePodInput,
} from "../../../../../sidecar/work/replication/index.ts";
import { type PartialDemandOptions, queueOptions } from "../../../../support/engine-options.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";
import { splitAdd, type TestAdd } from "../../../../support/split-add.ts";

const contract = {
  request: "test.Request",
  response: "test.Response",
  contractHash: new Uint8Array(32),
  descriptorSet: new Uint8Array(1),
};

const queueId = 77;

/** `a` begins as the primary and `c`, which started last, as its backup. */
export class PodsRig {
  nowMs = 1_000;
  term: Term;
  isAuthorityAway = false;
  /** The messages for which this is true wait until `release`. */
  isHeld: (from: string, to: string, message: PodMessage) => boolean = () => false;
  /** This pod runs no tick, as if it hung. */
  frozen: string | undefined;
  /** A pod without an entry has no limit on its memory. */
  readonly limits = new Map<string, Charge>();
  /** What arrives in place of a message. */
  carry: (message: PodMessage) => PodMessage | undefined = (message) => message;
  /** Called after each tick of a pod, before its effects are performed. */
  onTick: (nodeId: string, effects: readonly QueuePodEffect[]) => void = () => {};
  readonly effects: (QueuePodEffect & { readonly at: string })[] = [];
  readonly #pods = new Map<string, { readonly engine: QueuePod; entry: DemandPod }>();
  readonly #inputs = new Map<string, QueuePodInput[]>();
  #held: [string, QueuePodInput][] = [];
  #lastNumber = 0;

  /** @param later more pods, which count as ended until they are `set` to run. */
  constructor(
    over: PartialDemandOptions = {},
    own: Partial<QueuePodComponents> = {},
    later: readonly string[] = [],
  ) {
    const options = queueOptions(over);
    for (const [index, nodeId] of ["a", "b", "c", ...later].entries()) {
      const self = { nodeId, incarnation: 1 };
      const shared = { self, idIssuer: new JobIdIssuer(self, new Uint8Array(16)).of("mails") };
      const random = new SeededRandom(index + 1);
      const compareContracts = () => ({ difference: undefined, isVerified: true });
      const createQueue = (id: number): DemandQueue =>
        new DemandQueue(
          { name: "mails", contract, options },
          { ...shared, random, queueId: id, hashOf, digestOf: (it) => it.join(), compareContracts },
        );
      const memory = () => {
        const limit = this.limits.get(nodeId);
        return limit && { nodeId, limit, others: noCharge, isCritical: false };
      };
      const engine = new QueuePod({
        memory,
        ...shared,
        ...own,
        random,
        options: () => options,
        createQueue,
      });
      const entry = { ...self, isEligible: true, startedAtMs: index, host: nodeId };
      const state = later.includes(nodeId) ? "ended" : "running";
      this.#pods.set(nodeId, { engine, entry: { ...entry, state } });
    }
    const primary = { nodeId: "a", incarnation: 1 };
    this.term = { number: 1, queueId, primary, primarySince: 1, backup: undefined };
    this.#tell();
    this.#settle();
  }

  pod(nodeId: string): QueuePod {
    const engine = this.#pods.get(nodeId)?.engine;
    if (engine === undefined) throw new Error(`there is no pod ${nodeId}`);
    return engine;
  }

  get queue(): DemandQueue {
    const { queue } = this.pod(this.term.primary.nodeId);
    if (queue === undefined) throw new Error("the primary has no queue");
    return queue;
  }

  /** Gives the inputs to a pod in one tick, and runs everything that follows at once. */
  give(nodeId: string, ...inputs: QueuePodInput[]): void {
    for (const input of inputs) this.#post(nodeId, input);
    this.#settle();
  }

  addInput(options: TestAdd = {}, sizeBytes = 1) {
    const call = ++this.#lastNumber;
    return { type: "add", call, request: new Uint8Array(sizeBytes), ...splitAdd(options) } as const;
  }

  /** @returns a function that gives the reply, once there is one. */
  add(nodeId: string, options?: TestAdd, sizeBytes?: number): () => DemandReply | undefined {
    const input = this.addInput(options, sizeBytes);
    this.give(nodeId, input);
    return () => this.all("reply").find(({ call }) => call === input.call)?.reply;
  }

  /** A worker connects to the primary, and names the leases that it holds. */
  connectWorker(
    held: Lease[] = [],
  ): (kind: MessageInitShape<typeof ToDemandSchema>["kind"]) => void {
    const { nodeId } = this.term.primary;
    const channelId = ++this.#lastNumber;
    const say = (kind: MessageInitShape<typeof ToDemandSchema>["kind"]): void => {
      const message = create(ToDemandSchema, kind && { kind });
      this.give(nodeId, { type: "message", channelId, message });
    };
    this.give(nodeId, { type: "channelOpened", channelId, peer: { nodeId: "w", incarnation: 1 } });
    const hello = { ...contract, demand: "mails", capability: "mailer", held };
    say({ case: "hello", value: { ...hello, heldOfIncarnation: BigInt(queueId) } });
    return say;
  }

  all<T extends QueuePodEffect["type"]>(type: T) {
    type Found = Extract<PodsRig["effects"][number], { type: T }>;
    return this.effects.filter((it): it is Found => it.type === type);
  }

  /** The API server reports a new state of pods. One that has ended runs no more. */
  set(state: DemandPod["state"], ...nodeIds: string[]): void {
    for (const [nodeId, pod] of this.#pods) {
      if (!nodeIds.includes(nodeId)) continue;
      pod.entry = { ...pod.entry, state };
      if (state === "stopping") this.#post(nodeId, { type: "stopping" });
    }
    this.#tell();
    this.#settle();
  }

  /** The authority says that a pod is on this host. */
  place(nodeId: string, host: string): void {
    this.#list(nodeId, { host });
  }

  /** The authority says that a pod is stopping. Its sidecar has not been told to stop yet. */
  delete(nodeId: string): void {
    this.#list(nodeId, { state: "stopping" });
  }

  #list(nodeId: string, change: Partial<DemandPod>): void {
    const pod = this.#pods.get(nodeId);
    if (pod !== undefined) pod.entry = { ...pod.entry, ...change };
    this.#tell();
    this.#settle();
  }

  release(): void {
    this.isHeld = () => false;
    for (const [to, input] of this.#held.splice(0)) this.#post(to, input);
    this.#settle();
  }

  /** Lets the authority decide, as it does when primary and backup have both ended. */
  review(): string | undefined {
    const pods = [...this.#pods.values()].map((it) => ({
      ...it.entry,
      report: it.engine.report(),
    }));
    const decision = reviewTerm({ current: this.term, pods, waitedMs: 0, newQueueId: this.nowMs });
    this.term = decision?.term ?? this.term;
    this.#tell();
    this.#settle();
    return decision?.cause;
  }

  wait(forMs: number): void {
    for (const untilMs = this.nowMs + forMs; this.nowMs < untilMs;) {
      this.nowMs += 100;
      for (const [nodeId, { engine }] of this.#pods) {
        const isDue = engine.nextDeadlineMs() <= this.nowMs;
        if (isDue && !this.#inputs.has(nodeId)) this.#inputs.set(nodeId, []);
      }
      this.#settle();
    }
  }

  #tell(): void {
    if (this.isAuthorityAway) return;
    const pods = [...this.#pods.values()].map(({ entry }) => entry);
    for (const { nodeId } of pods) this.#post(nodeId, { type: "authority", term: this.term, pods });
  }

  #post(nodeId: string, input: QueuePodInput): void {
    const inputs = this.#inputs.get(nodeId) ?? [];
    inputs.push(input);
    this.#inputs.set(nodeId, inputs);
  }

  #settle(): void {
    for (const [nodeId, inputs] of this.#inputs) {
      if (nodeId === this.frozen) continue;
      this.#inputs.delete(nodeId);
      if ((this.#pods.get(nodeId)?.entry.state ?? "ended") === "ended") continue;
      const engine = this.pod(nodeId);
      engine.begin(this.nowMs);
      for (const input of inputs) engine.take(input, this.nowMs);
      const effects = engine.finish(this.nowMs);
      this.onTick(nodeId, effects);
      for (const effect of effects) this.#perform(nodeId, effect);
    }
  }

  #perform(at: string, effect: QueuePodEffect): void {
    this.effects.push({ ...effect, at });
    const from = { nodeId: at, incarnation: 1 };
    if (effect.type === "sendToPod") {
      const message = this.carry(effect.message);
      if (message === undefined) return;
      const input = { type: "podMessage", from, message } as const;
      if (this.isHeld(at, effect.to, effect.message)) this.#held.push([effect.to, input]);
      else this.#post(effect.to, input);
    } else if (effect.type === "requestTerm" && !this.isAuthorityAway) {
      this.term = grantTerm(this.term, effect.request, from) ?? this.term;
      this.#tell();
    }
  }
}
