/** Checks the resources that a group of one uses: messages, timers and disk space. */
import type { DemandEffect } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodEffect, QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import { type DemandTurn, type ObservedDemand, Violation, type Watcher } from "../work/observed.ts";

/** How long the queues have been idle when `end` is called. */
export const idleMs = 10_000;

/** The schedule and a failing disk need a few ticks in that time. Heartbeats would need 20. */
const maxIdleTicks = 10;

/** A group of one talks to no pod and no authority, and sleeps while it is idle. */
export class Alone implements Watcher {
  readonly name = "alone";
  /** The times of the ticks that no input has caused. */
  readonly #wakesMs = new Map<ObservedDemand, number[]>();

  afterDemand(demand: ObservedDemand, { inputs }: DemandTurn, nowMs: number): void {
    if (inputs.length > 0) return;
    const wakesMs = this.#wakesMs.get(demand) ?? [];
    wakesMs.push(nowMs);
    this.#wakesMs.set(demand, wakesMs);
  }

  said({ id }: ObservedDemand, { type }: QueuePodEffect): void {
    if (type !== "sendToPod" && type !== "requestTerm") return;
    throw new Violation(this.name, `${id} has the effect ${type}`);
  }

  end(nowMs: number): void {
    for (const [{ id }, wakesMs] of this.#wakesMs) {
      const { length } = wakesMs.filter((atMs) => atMs > nowMs - idleMs);
      if (length > maxIdleTicks) throw new Violation("sleep", `${id} woke ${String(length)} times`);
    }
  }
}

/** An add needs space on the disk, and its reservation ends once the disk has the job. */
export class DiskSpace implements Watcher {
  readonly name = "disk-space";
  /** The calls that came while the disk was full. */
  readonly #unreserved = new Map<ObservedDemand, Set<number>>();

  /** The pods that have a write which has not succeeded yet. */
  readonly #writing = new Set<ObservedDemand>();

  started(demand: ObservedDemand): void {
    this.#unreserved.set(demand, new Set());
  }

  beforeTake(demand: ObservedDemand, input: QueuePodInput): void {
    if (input.type === "add" && demand.disk?.isFull) this.#unreserved.get(demand)?.add(input.call);
    if (input.type === "replicaWritten" && !input.hasFailed) this.#writing.delete(demand);
  }

  decided(demand: ObservedDemand, effect: DemandEffect): void {
    if (effect.type !== "reply" || effect.reply.kind !== "added") return;
    if (this.#unreserved.get(demand)?.has(effect.call) !== true) return;
    throw new Violation(this.name, `${demand.id} has accepted an add for which it has no space`);
  }

  afterDemand(demand: ObservedDemand, { effects }: DemandTurn): void {
    if (effects.some(({ type }) => type === "writeReplica")) this.#writing.add(demand);
    const { reservedBytes = 0 } = demand.disk ?? {};
    if (reservedBytes === 0 || this.#writing.has(demand)) return;
    throw new Violation(this.name, `${demand.id} still reserves ${String(reservedBytes)} bytes`);
  }
}
