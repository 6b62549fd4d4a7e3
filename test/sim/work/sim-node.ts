/** A node with own queues or a pool, whose every turn the watchers see. */
import { hashOf } from "../../../runtime/text-hash.ts";
import type {
  CapabilityEffect,
  CapabilityInput,
} from "../../../sidecar/work/worker/capability-events.ts";
import type { CapabilityOptions } from "../../../sidecar/work/worker/capability-options.ts";
import { CapabilityPool } from "../../../sidecar/work/worker/capability-pool.ts";
import type {
  DemandInput,
  DemandEffect,
  WorkPeer,
} from "../../../sidecar/work/queue/demand-events.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import { JobIdIssuer } from "../../../sidecar/work/core/job-id.ts";
import type { PodMemory } from "../../../sidecar/work/core/memory-charge.ts";
import {
  OwnPod,
  type QueuePodEffect,
  type QueuePodInput,
} from "../../../sidecar/work/replication/index.ts";
import type { WorkContract } from "../../../sidecar/contract/work-contract.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import { compareContracts, type SidecarComponents, SimSidecar } from "../sim-sidecar.ts";
import { type DeadTaken, takenBySlice } from "./demand-effects.ts";
import type { ObservedCapability, ObservedDemand, Watcher } from "./observed.ts";
import { SimPump, type TurnHabits } from "./sim-pump.ts";
import { periodicTimes } from "../schedule-load.ts";

/**
 * Two versions of one contract that understand each other, as in the middle of a rollout: each
 * start of a node has the other one.
 */
function contractOf({ incarnation }: WorkPeer): WorkContract {
  const version = incarnation % 2;
  return {
    request: "sim.Request",
    response: "sim.Response",
    contractHash: new Uint8Array(32).fill(version),
    descriptorSet: new Uint8Array([version]),
  };
}

/** A Demand of which the node has its own queue. */
export interface DemandSpec {
  readonly name: string;
  readonly options: DemandOptions;
}

/** Notes which dead jobs each bulk call has taken. */
class WatchedQueue extends DemandQueue {
  /** By the bulk calls of this tick. */
  readonly #taken = new Map<number, DeadTaken>();

  override take(input: DemandInput, nowMs: number): void {
    const page = { limit: Infinity, after: 0 };
    const dead = input.type === "bulk" ? this.list({ state: "dead" }, page, nowMs).jobs : [];
    super.take(input, nowMs);
    if (input.type !== "bulk") return;
    const sequences = dead.map((it) => it.sequence).filter((it) => this.job(it)?.state !== "dead");
    this.#taken.set(input.call, { action: input.bulk.action, sequences });
  }

  override finish(nowMs: number): DemandEffect[] {
    const effects = super.finish(nowMs);
    for (const effect of effects) {
      if (effect.type !== "reply" || effect.reply.kind !== "slice") continue;
      const taken = this.#taken.get(effect.call);
      if (taken !== undefined) takenBySlice.set(effect.reply.slice, taken);
    }
    this.#taken.clear();
    return effects;
  }
}

/** What one start of a node is made of. */
export interface NodeSpec {
  readonly demands: readonly DemandSpec[];
  readonly capability: { readonly name: string; readonly options: CapabilityOptions } | undefined;
  /** Without it, memory has no limit. */
  readonly memory?: PodMemory;
}

/** What the surroundings of a node give it. */
interface NodeComponents extends SidecarComponents {
  readonly random: SeededRandom;
  readonly turns: TurnHabits;
  readonly watchers: readonly Watcher[];
  /** The application's side of the effects. */
  readonly onDemandEffect: (demand: string, effect: QueuePodEffect) => void;
  readonly onCapabilityEffect: (effect: CapabilityEffect) => void;
}

/** One start of one node. */
export class SimNode extends SimSidecar {
  readonly demands = new Map<string, ObservedDemand>();
  readonly capability: ObservedCapability | undefined;
  readonly #components: NodeComponents;
  readonly #memory: PodMemory | undefined;

  constructor(self: WorkPeer, spec: NodeSpec, components: NodeComponents) {
    super(self, components);
    this.#components = components;
    this.#memory = spec.memory;
    const idIssuer = new JobIdIssuer(self, new Uint8Array(16));
    for (const demand of spec.demands) {
      const observed = this.#observe(demand, idIssuer);
      this.demands.set(demand.name, observed);
      this.queues.set(demand.name, this.#demandPump(observed, demand.name));
    }
    if (spec.capability !== undefined) {
      const { name, options } = spec.capability;
      const pool = new CapabilityPool(
        { name, contract: contractOf(self), options },
        { self, random: components.random.fork() },
      );
      const id = `${self.nodeId}#${String(self.incarnation)}/${name}`;
      this.capability = { node: self, pool, options, id };
      this.pool = this.#capabilityPump(this.capability);
    }
  }

  configure(name: string, paused: boolean): void {
    const demand = this.demands.get(name);
    if (demand === undefined) return;
    const options = { ...demand.options, paused };
    this.queues.get(name)?.handle({ type: "configure", contract: contractOf(this.self), options });
  }

  /** The process is killed: nothing of it runs any more. */
  kill(): void {
    this.isAlive = false;
    for (const watcher of this.#components.watchers) watcher.nodeDied?.(this.self);
  }

  #observe({ name, options }: DemandSpec, issuer: JobIdIssuer): ObservedDemand {
    const { self } = this;
    const random = this.#components.random.fork();
    const calendar = { nowEpochMs: () => this.world.nowMs, nextEpochMs: periodicTimes };
    const queue = new WatchedQueue(
      { name, contract: contractOf(self), options },
      {
        self,
        idIssuer: issuer.of(name),
        random,
        calendar,
        compareContracts,
        hashOf,
        digestOf: (it) => `${String(it[0])} ${String(it.length)}`,
      },
    );
    return { node: self, queue, options, id: `${self.nodeId}#${String(self.incarnation)}/${name}` };
  }

  #demandPump(observed: ObservedDemand, name: string): SimPump<QueuePodInput, QueuePodEffect> {
    const { watchers, onDemandEffect } = this.#components;
    let recorded: number[] = [];
    return new SimPump(new OwnPod(observed.queue, () => this.#memory), {
      ...this.#pumpComponents(observed),
      gathered: ["add", "message"],
      beforeTake: (input) => {
        this.#noteMessage(observed.id, input);
        for (const watcher of watchers) watcher.beforeTake?.(observed, input);
      },
      afterTake: (input) => {
        recorded.push(observed.queue.lastOutcome());
        if (input === undefined) return;
        for (const watcher of watchers) watcher.afterTake?.(observed, input);
      },
      afterTurn: (turn) => {
        const seen = { ...turn, recorded };
        recorded = [];
        for (const watcher of watchers) watcher.afterDemand?.(observed, seen, this.world.nowMs);
        for (const effect of turn.effects) {
          for (const watcher of watchers) watcher.said?.(observed, effect);
          this.carryForQueue(name, effect);
          onDemandEffect(name, effect);
        }
      },
    });
  }

  #capabilityPump(observed: ObservedCapability): SimPump<CapabilityInput, CapabilityEffect> {
    const { watchers, onCapabilityEffect } = this.#components;
    return new SimPump(observed.pool, {
      ...this.#pumpComponents(observed),
      gathered: ["pull", "leaseAction", "message"],
      beforeTake: (input) => this.#noteMessage(observed.id, input),
      afterTake: () => undefined,
      afterTurn: (turn) => {
        for (const watcher of watchers) watcher.afterCapability?.(observed, turn, this.world.nowMs);
        for (const effect of turn.effects) {
          this.carryForPool(effect);
          onCapabilityEffect(effect);
        }
      },
    });
  }

  #pumpComponents({ id }: ObservedDemand | ObservedCapability) {
    const { world, random, turns } = this.#components;
    return { world, random: random.fork(), habits: turns, name: id, isAlive: () => this.isAlive };
  }

  #noteMessage(engineId: string, input: QueuePodInput | CapabilityInput): void {
    if (input.type !== "message") return;
    this.world.note(() => `${engineId} ← channel ${input.channelId}: ${brief(input.message.kind)}`);
  }
}

function brief(kind: { readonly case?: string | undefined; readonly value?: unknown }): string {
  const text = JSON.stringify(kind.value, (key, value: unknown) => {
    if (key === "$typeName" || key === "request" || key === "id") return undefined;
    if (typeof value === "bigint") return Number(value);
    return value instanceof Uint8Array ? `${String(value.length)} bytes` : value;
  });
  return `${String(kind.case)} ${text ?? ""}`.slice(0, 160);
}
