/** A sidecar with one `QueuePod` for each Demand. It checks the fills that it sends. */
import type { Changes } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { Member } from "../../../sidecar/terms/queue-term.ts";
import type { PodStatus } from "../../../sidecar/terms/term-authority.ts";
import { JobIdIssuer } from "../../../sidecar/work/core/job-id.ts";
import { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import {
  FillBudget,
  QueuePod,
  type QueuePodEffect,
  type QueuePodInput,
} from "../../../sidecar/work/replication/index.ts";
import { queueOptions } from "../../support/engine-options.ts";
import { contract, type Dependencies } from "../replication/dependencies.ts";
import { SimProcess } from "../replication/partitioned-network.ts";
import { Ticker } from "../replication/ticker.ts";
import { Violation } from "../work/observed.ts";

export interface Cluster extends Pick<Dependencies, "world" | "random" | "network"> {
  readonly sizes: readonly number[];
  /** The speed of each connection. It is Infinity while the queues are loaded. */
  readonly bytesPerMs: number;
  readonly report: (from: SimSidecar, demand: number, status: PodStatus) => void;
}

const options = queueOptions({});
/** The most that a sidecar may have on its way to one pod. */
const maxQueuedBytes = 2_000_000;

export class SimSidecar extends SimProcess {
  readonly self: Member;
  readonly pods: readonly QueuePod[];
  isStopping = false;
  readonly #cluster: Cluster;
  readonly #tickers: readonly Ticker<QueuePodInput, QueuePodEffect>[];
  readonly #budget = new FillBudget();
  /** The stream of each fill, by its Demand and its receiver. */
  readonly #fills = new Map<string, number | undefined>();
  /** When each connection will have carried all that was sent. */
  readonly #freeAtMs = new Map<string, number>();

  constructor(nodeId: string, cluster: Cluster) {
    super(nodeId, cluster.world);
    this.self = { nodeId, incarnation: 1 };
    this.#cluster = cluster;
    this.pods = cluster.sizes.map((_, demand) => this.#createPod(demand));
    this.#tickers = this.pods.map(
      (pod, demand) =>
        new Ticker(pod, this, 1, (effects) => {
          for (const effect of effects) this.#perform(pod, demand, effect);
        }),
    );
  }

  handle(demand: number, input: QueuePodInput): void {
    this.#tickers[demand]?.handle(input);
  }

  handleAll(input: QueuePodInput): void {
    for (const ticker of this.#tickers) ticker.handle(input);
  }

  connected({ id: nodeId }: SimProcess): void {
    this.#freeAtMs.set(nodeId, 0);
    this.handleAll({ type: "podConnected", nodeId });
  }

  disconnected({ id: nodeId }: SimProcess): void {
    this.handleAll({ type: "podDisconnected", nodeId });
  }

  #createPod(demand: number): QueuePod {
    const self = this.self;
    const name = String(demand);
    const idIssuer = new JobIdIssuer(self, new Uint8Array(16)).of(name);
    const shared = { self, idIssuer, random: this.#cluster.random.fork() };
    const compareContracts = () => ({ difference: undefined, isVerified: true });
    const createQueue = (queueId: number): DemandQueue =>
      new DemandQueue(
        { name, contract, options },
        { ...shared, queueId, digestOf: () => "", compareContracts },
      );
    const fills = { budget: this.#budget, onTurn: () => this.handle(demand, { type: "fillTurn" }) };
    return new QueuePod({ ...shared, options: () => options, createQueue, fills });
  }

  #perform(pod: QueuePod, demand: number, effect: QueuePodEffect): void {
    const { network, report } = this.#cluster;
    if (effect.type === "reportChanged") report(this, demand, { report: pod.report() });
    if (effect.type === "requestTerm") report(this, demand, { ...effect, report: pod.report() });
    if (effect.type !== "sendToPod") return;
    const { to, message } = effect;
    const { kind } = message;
    const deliver = (peer: SimProcess): void => {
      if (peer instanceof SimSidecar)
        peer.handle(demand, { type: "podMessage", from: this.self, message });
    };
    const waitMs = kind.case === "changes" ? this.#transferMs(demand, to, kind.value) : 0;
    network.send(this, to, deliver, { waitMs });
  }

  /** @returns the time until the connection has carried the message. */
  #transferMs(demand: number, to: string, { index, base, records }: Changes): number {
    const { bytesPerMs } = this.#cluster;
    const { nowMs } = this.world;
    if (bytesPerMs === Infinity) return 0;
    const fill = `Demand ${demand} from ${this.id} to ${to}`;
    if (index === 1 && base === undefined) {
      const isRepeat = (this.#fills.get(fill) ?? records?.stream) !== records?.stream;
      if (isRepeat) throw new Violation("copied-once", `the fill of ${fill} begins again`);
      this.#fills.set(fill, records?.stream);
    }
    let bytes = 100;
    for (const { job } of records?.records ?? []) bytes += 100 + (job?.request.length ?? 0);
    const waitMs = Math.max(0, (this.#freeAtMs.get(to) ?? 0) - nowMs) + bytes / bytesPerMs;
    this.#freeAtMs.set(to, nowMs + waitMs);
    if (waitMs * bytesPerMs > maxQueuedBytes) {
      throw new Violation("fill-budget", `the fill of ${fill} exceeds the budget`);
    }
    return waitMs;
  }
}
