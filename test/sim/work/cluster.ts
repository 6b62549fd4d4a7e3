/**
 * Simulates a cluster: the nodes, their announcements and connections, the processes beside each
 * sidecar, and their crashes and restarts. One seed determines all of it.
 */
import type {
  Candidate,
  CapabilityEffect,
  CapabilityReply,
} from "../../../sidecar/work/worker/capability-events.ts";
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { SimSidecar } from "../sim-sidecar.ts";
import type { World } from "../world.ts";
import type { Flood } from "./floods.ts";
import type { JobBehaviour } from "./job-behaviour.ts";
import type { Watcher } from "./observed.ts";
import { ProducerApp } from "./producer-app.ts";
import { type NetworkWeather, SimConnection } from "./sim-connection.ts";
import { type NodeSpec, SimNode } from "./sim-node.ts";
import type { TurnHabits } from "./sim-pump.ts";
import { type CallBook, WorkerApp, type WorkerHabits, type WorkLog } from "./worker-app.ts";

/** A node that is started again and again. */
export interface Place {
  readonly nodeId: string;
  readonly spec: NodeSpec;
  readonly workers: readonly WorkerHabits[];
  /** Of the jobs that its producers add; those that come more than once are more likely. */
  readonly mixture?: readonly JobBehaviour[];
  /** The most jobs that a producer adds at once. @default 12 */
  readonly maxBurst?: number;
  /** With these, the other jobs of its producers have tenants too. */
  readonly floods?: readonly Flood[];
}

interface Living {
  readonly node: SimNode;
  readonly producers: Map<string, ProducerApp>;
  readonly workers: WorkerApp[];
  readonly replies: Map<number, OpenCall>;
  /** Calls whose caller went away: a reply that is on its way still comes. */
  readonly abandoned: Map<number, OpenCall["onReply"]>;
  /** Set once the pod's program has ended: the queues that still have jobs. */
  stopping?: { readonly waitsFor: Set<string>; readonly onDrained: () => void };
}

interface OpenCall {
  readonly onReply: (reply: CapabilityReply) => void;
  readonly sinceMs: number;
}

interface Announced {
  readonly candidate: Candidate;
  readonly untilMs: number;
}

const announcementTtlMs = 5_000;

/** All nodes of a run. */
export class Cluster {
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #turns: TurnHabits;
  readonly #watchers: readonly Watcher[];
  readonly #log: WorkLog;
  readonly #living = new Map<string, Living>();
  readonly #incarnations = new Map<string, number>();
  readonly #announced = new Map<string, Announced>();
  /** The ends of those who have dialled. */
  readonly #connections = new Set<SimConnection>();
  /** Dials under way or wanted again, `from>to`. */
  readonly #dialling = new Set<string>();
  readonly #weather: NetworkWeather;
  #producing = { untilMs: 0, meanGapMs: 100 };

  constructor(components: {
    readonly world: World;
    readonly random: SeededRandom;
    readonly turns: TurnHabits;
    readonly watchers: readonly Watcher[];
    readonly log: WorkLog;
    readonly weather: NetworkWeather;
  }) {
    this.#world = components.world;
    this.#random = components.random;
    this.#turns = components.turns;
    this.#watchers = components.watchers;
    this.#log = components.log;
    this.#weather = components.weather;
  }

  /** Producers of nodes that start from now on add jobs until then. */
  produce(untilMs: number, meanGapMs: number): void {
    this.#producing = { untilMs, meanGapMs };
  }

  /** Living nodes, in the order of their start. */
  nodes(): readonly SimNode[] {
    return [...this.#living.values()].map(({ node }) => node);
  }

  /** Calls of living producers, and calls of workers from before a moment, that got no answer. */
  openCalls(beforeMs: number): number {
    let open = 0;
    for (const { producers, replies } of this.#living.values()) {
      for (const producer of producers.values()) open += producer.openCalls;
      for (const { sinceMs } of replies.values()) if (sinceMs < beforeMs) open += 1;
    }
    return open;
  }

  start(place: Place): SimNode {
    const incarnation = (this.#incarnations.get(place.nodeId) ?? 0) + 1;
    this.#incarnations.set(place.nodeId, incarnation);
    this.#world.note(() => `${place.nodeId} starts, incarnation ${String(incarnation)}`);
    const node: SimNode = new SimNode({ nodeId: place.nodeId, incarnation }, place.spec, {
      world: this.#world,
      random: this.#random.fork(),
      turns: this.#turns,
      watchers: this.#watchers,
      network: {
        dial: (from, nodeId) => this.#dial(from, nodeId),
        send: ({ id }, to) => {
          throw new Error(`an own queue of ${id} has sent a message to the pod ${to}`);
        },
      },
      isEncoded: true,
      onDemandEffect: (demand, effect) => this.#demandEffect(node, demand, effect),
      onCapabilityEffect: (effect) => this.#capabilityEffect(node, effect),
    });
    const living: Living = {
      node,
      producers: new Map(),
      workers: [],
      replies: new Map(),
      abandoned: new Map(),
    };
    this.#living.set(place.nodeId, living);
    for (const { name } of place.spec.demands) {
      node.configure(name, false);
      const producer = new ProducerApp(node, name, {
        world: this.#world,
        random: this.#random.fork(),
        ...(place.mixture && { mixture: place.mixture }),
      });
      living.producers.set(name, producer);
      for (const flood of place.floods ?? []) producer.flood(flood, this.#producing.untilMs);
      producer.produce(this.#producing.untilMs, this.#producing.meanGapMs, place.maxBurst);
      this.#announce(node, name);
    }
    if (node.capability !== undefined) {
      this.#tellCandidates(node);
      for (const habits of place.workers) this.#startWorker(living, habits);
    }
    return node;
  }

  /** Kills a sidecar with what it holds; its connections break. */
  kill(nodeId: string): void {
    const living = this.#living.get(nodeId);
    if (living === undefined) return;
    this.#world.note(() => `${nodeId} dies`);
    this.#living.delete(nodeId);
    living.node.kill();
    for (const worker of living.workers) worker.sidecarDied();
    for (const it of this.#connections) {
      if (it.owner === living.node || it.peer === living.node) this.#break(it);
    }
  }

  /** Stops a worker pod in good order: drain, the end of the grace, then the process is over. */
  drain(nodeId: string): void {
    const node = this.#living.get(nodeId)?.node;
    if (node === undefined) return;
    this.#world.note(() => `${nodeId} drains`);
    node.pool?.handle({ type: "drain" });
    this.#world.after(this.#random.integer(100, 3_000), () => {
      if (!node.isAlive) return;
      node.pool?.handle({ type: "close", reason: "the grace is over" });
      this.#world.after(100, () => {
        if (node.isAlive) this.kill(nodeId);
      });
    });
  }

  /** The program of a producer ends, and its queues work off their jobs. */
  stop(nodeId: string, onDrained: () => void): void {
    const living = this.#living.get(nodeId);
    if (living === undefined) return;
    const { node } = living;
    this.#world.note(() => `${nodeId} is stopping`);
    for (const producer of living.producers.values()) producer.end();
    living.stopping = { waitsFor: new Set(node.demands.keys()), onDrained };
    node.tellQueues({ type: "stopping" });
    node.tellQueues({ type: "drain" });
  }

  /** A demand grants nothing for a while. */
  pause(): void {
    const demands = this.nodes().flatMap((node) =>
      [...node.demands.keys()].map((name) => ({ node, name })),
    );
    if (demands.length === 0) return;
    const { node, name } = this.#random.pick(demands);
    node.configure(name, true);
    this.#world.after(this.#random.integer(50, 3_000), () => node.configure(name, false));
  }

  /** Kills one worker process. */
  crashWorker(): void {
    const workers = [...this.#living.values()].flatMap(({ workers }) =>
      workers.filter((worker) => worker.alive),
    );
    if (workers.length > 0) this.#random.pick(workers).crash();
  }

  /** Breaks one connection. */
  breakConnection(): void {
    if (this.#connections.size > 0) this.#break(this.#random.pick([...this.#connections]));
  }

  #break(connection: SimConnection): void {
    const { owner, peer } = connection;
    this.#world.note(() => `the connection of ${owner.id} to ${peer.id} breaks`);
    connection.break();
    this.#connections.delete(connection);
  }

  #startWorker(living: Living, habits: WorkerHabits): void {
    const { node } = living;
    if (!node.isAlive) return;
    const calls: CallBook = {
      open: (onReply) => {
        const call = (lastCalls.get(node) ?? 0) + 1;
        lastCalls.set(node, call);
        living.replies.set(call, { onReply, sinceMs: this.#world.nowMs });
        return call;
      },
      abandon: (call, onReply) => {
        living.replies.delete(call);
        living.abandoned.set(call, onReply);
      },
    };
    const worker: WorkerApp = new WorkerApp(node, habits, {
      name: `${node.self.nodeId}-${String(this.#random.integer(0, 2 ** 31))}`,
      world: this.#world,
      random: this.#random.fork(),
      calls,
      log: this.#log,
      onDeath: () => {
        const index = living.workers.indexOf(worker);
        if (index >= 0) living.workers.splice(index, 1);
        this.#world.after(this.#random.integer(50, 1_000), () => {
          this.#startWorker(living, habits);
        });
      },
    });
    living.workers.push(worker);
  }

  #demandEffect(node: SimNode, demand: string, effect: QueuePodEffect): void {
    if (effect.type === "reply") {
      const producer = this.#living.get(node.self.nodeId)?.producers.get(demand);
      producer?.reply(effect.call, effect.reply);
    } else if (effect.type === "workersChanged") {
      this.#note(node, demand);
    } else if (effect.type === "drained") {
      const { waitsFor, onDrained } = this.#living.get(node.self.nodeId)?.stopping ?? {};
      if (waitsFor?.delete(demand) === true && waitsFor.size === 0) onDrained?.();
    }
  }

  #capabilityEffect(node: SimNode, effect: CapabilityEffect): void {
    const living = this.#living.get(node.self.nodeId);
    if (living?.node !== node) return;
    if (effect.type === "reply") {
      const open = living.replies.get(effect.call)?.onReply;
      const onReply = open ?? living.abandoned.get(effect.call);
      living.replies.delete(effect.call);
      living.abandoned.delete(effect.call);
      onReply?.(effect.reply);
    } else if (effect.type === "leaseEnded") {
      for (const worker of living.workers) worker.leaseEnded(effect.lease);
    }
  }

  /** Tells of a demand now and again, until its node dies. */
  #announce(node: SimNode, demand: string): void {
    if (!node.isAlive) return;
    this.#note(node, demand);
    this.#world.after(this.#random.integer(500, 1_500), () => {
      this.#announce(node, demand);
    });
  }

  #note(node: SimNode, demand: string): void {
    const queue = node.demands.get(demand)?.queue;
    if (queue === undefined) return;
    const candidate: Candidate = { ...node.self, demand, ...queue.workers() };
    const untilMs = this.#world.nowMs + announcementTtlMs;
    this.#announced.set(`${node.self.nodeId}/${demand}`, { candidate, untilMs });
  }

  #tellCandidates(node: SimNode): void {
    if (!node.isAlive) return;
    const { nowMs } = this.#world;
    const fresh = [...this.#announced.values()].filter(({ untilMs }) => untilMs > nowMs);
    const candidates = fresh.map(({ candidate }) => candidate);
    node.pool?.handle({ type: "candidates", candidates });
    this.#world.after(this.#random.integer(200, 1_500), () => {
      this.#tellCandidates(node);
    });
  }

  #dial(from: SimSidecar, nodeId: string): void {
    const key = `${from.self.nodeId}#${String(from.self.incarnation)}>${nodeId}`;
    if (this.#dialling.has(key)) return;
    this.#dialling.add(key);
    this.#world.after(this.#random.integer(1, 60), () => {
      this.#dialling.delete(key);
      if (!from.isAlive || !from.wanted.includes(nodeId)) return;
      if (!from.isConnectedTo(nodeId)) {
        const to = this.#living.get(nodeId)?.node;
        if (to === undefined) {
          from.pool?.handle({ type: "dialFailed", nodeId });
        } else {
          this.#connect(from, to);
        }
      }
      // The dialler goes on while the node is wanted: also when the connection is lost later.
      this.#world.after(this.#random.integer(100, 600), () => {
        this.#dial(from, nodeId);
      });
    });
  }

  #connect(from: SimSidecar, to: SimSidecar): void {
    const network = { random: this.#random.fork(), weather: this.#weather };
    this.#connections.add(SimConnection.open(from, to, network));
  }
}

/** Numbers of calls, by node. */
const lastCalls = new WeakMap<SimNode, number>();
