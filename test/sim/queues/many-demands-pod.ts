/** A pod with many Demands, whose names are numbers. It checks the fills that it sends. */
import { hashOf } from "../../../runtime/text-hash.ts";
import type { PodMessage } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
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
import { Ticker } from "../replication/ticker.ts";
import { compareContracts, type Connection, SimSidecar, type Transfer } from "../sim-sidecar.ts";
import { Violation } from "../work/observed.ts";
import { jobIn } from "../../../sidecar/work/jobs/state-records.ts";

export interface Cluster extends Pick<Dependencies, "world" | "random" | "network"> {
  readonly sizes: readonly number[];
  /** The speed of each connection. It is Infinity while the queues are loaded. */
  readonly bytesPerMs: number;
  readonly report: (from: ManyDemandsPod, demand: number, status: PodStatus) => void;
}

const options = queueOptions({});
/** The most that a sidecar may have on its way to one pod. */
const maxQueuedBytes = 2_000_000;

export class ManyDemandsPod extends SimSidecar {
  readonly engines: readonly QueuePod[];
  isStopping = false;
  readonly #cluster: Cluster;
  readonly #budget = new FillBudget();
  /** The stream of each fill, by its Demand and its receiver. */
  readonly #fills = new Map<string, number | undefined>();
  /** When each connection will have carried all that was sent. */
  readonly #freeAtMs = new Map<string, number>();

  constructor(nodeId: string, cluster: Cluster) {
    const { world, network } = cluster;
    super({ nodeId, incarnation: 1 }, { world, network, isEncoded: false });
    this.#cluster = cluster;
    this.engines = cluster.sizes.map((_, demand) => this.#createEngine(demand));
    for (const [demand, engine] of this.engines.entries()) {
      const ticker = new Ticker(engine, this, 1, (effects) => {
        for (const effect of effects) this.#perform(engine, demand, effect);
      });
      this.queues.set(String(demand), ticker);
    }
  }

  handle(demand: number, input: QueuePodInput): void {
    this.queues.get(String(demand))?.handle(input);
  }

  override connected(connection: Connection): void {
    this.#freeAtMs.set(connection.peer.id, 0);
    super.connected(connection);
  }

  #createEngine(demand: number): QueuePod {
    const self = this.self;
    const name = String(demand);
    const idIssuer = new JobIdIssuer(self, new Uint8Array(16)).of(name);
    const shared = { self, idIssuer, random: this.#cluster.random.fork() };
    const createQueue = (queueId: number): DemandQueue =>
      new DemandQueue(
        { name, contract, options },
        { ...shared, queueId, hashOf, digestOf: () => "", compareContracts },
      );
    const fills = { budget: this.#budget, onTurn: () => this.handle(demand, { type: "fillTurn" }) };
    return new QueuePod({ ...shared, options: () => options, createQueue, fills });
  }

  #perform(engine: QueuePod, demand: number, effect: QueuePodEffect): void {
    const { report } = this.#cluster;
    if (effect.type === "reportChanged") report(this, demand, { report: engine.report() });
    if (effect.type === "requestTerm") report(this, demand, { ...effect, report: engine.report() });
    this.carryForQueue(String(demand), effect);
  }

  /** Changes wait until the connection has carried them, and those of all other Demands. */
  protected override transferOf(demand: string, to: string, { kind }: PodMessage): Transfer {
    const { bytesPerMs } = this.#cluster;
    const { nowMs } = this.world;
    if (kind.case !== "changes" || bytesPerMs === Infinity) return {};
    const { index, base, records } = kind.value;
    const fill = `Demand ${demand} from ${this.id} to ${to}`;
    if (index === 1 && base === undefined) {
      const isRepeat = (this.#fills.get(fill) ?? records?.stream) !== records?.stream;
      if (isRepeat) throw new Violation("copied-once", `the fill of ${fill} begins again`);
      this.#fills.set(fill, records?.stream);
    }
    let bytes = 100;
    for (const { kind } of records?.records ?? [])
      bytes += 100 + (jobIn(kind)?.request.length ?? 0);
    const waitMs = Math.max(0, (this.#freeAtMs.get(to) ?? 0) - nowMs) + bytes / bytesPerMs;
    this.#freeAtMs.set(to, nowMs + waitMs);
    if (waitMs * bytesPerMs > maxQueuedBytes) {
      throw new Violation("fill-budget", `the fill of ${fill} exceeds the budget`);
    }
    return { waitMs };
  }
}
