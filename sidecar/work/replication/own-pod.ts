/**
 * A node with its *own queue*, as under `spillway run` and in a program without a sidecar. No
 * authority could name a primary there. So the queue has no terms and no backup, its effects leave
 * in the tick that causes them, and it ends with the process unless it is saved
 * (../saved/queue-file.ts). own-queues.ts says what holds if several nodes have one of the same
 * Demand.
 */
import type { Charge, PodMemory } from "../core/memory-charge.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import type { QueuePodEffect, QueuePodInput } from "./pod-events.ts";
import { Replica, type SavedRecords } from "./replica.ts";

/** Driven like a `QueuePod`, whose members with the same names say what these mean. */
export class OwnPod {
  readonly queue: DemandQueue;
  readonly phase = "primary";
  readonly term = undefined;
  readonly pendingBytes = 0;
  /** It was restored, and may have jobs of tenants that other queues have erased since. */
  isBehind = false;
  readonly #memory: () => PodMemory | undefined;
  readonly #isSaved: boolean;
  #isStopping = false;
  #isDraining = false;
  #isDrained = false;

  /** @param isSaved whether the queue outlasts the process. A drain then ends when no job runs. */
  constructor(
    queue: DemandQueue,
    memory: () => PodMemory | undefined = () => undefined,
    isSaved = false,
  ) {
    this.#isSaved = isSaved;
    this.queue = queue;
    this.#memory = memory;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  get isDrained(): boolean {
    return this.#isDrained;
  }

  get charge(): Charge {
    return this.queue.charge;
  }

  waitsForTerm(): boolean {
    return false;
  }

  isRedundant(): boolean {
    return false;
  }

  isStalled(): boolean {
    return false;
  }

  /** Call it before the first tick. */
  restore(saved: SavedRecords, nowMs: number): void {
    const replica = new Replica();
    replica.load(saved);
    replica.moveInto(this.queue, { queueId: saved.queueId + 1 }, nowMs);
    replica.convert(Infinity);
    this.queue.resume(nowMs);
    this.isBehind = true;
  }

  begin(nowMs: number): void {
    const memory = this.#memory();
    this.queue.setMemories(memory === undefined ? [] : [memory]);
    this.queue.begin(nowMs);
  }

  take(input: QueuePodInput, nowMs: number): void {
    switch (input.type) {
      case "stopping":
        this.#isStopping = true;
        return;
      case "authority":
      case "fillTurn":
      case "podConnected":
      case "podDisconnected":
      case "podMessage":
      case "watchJob":
      case "unwatchJob":
        return;
      default:
        this.#isDraining ||= input.type === "drain";
        this.queue.take(input, nowMs);
    }
  }

  finish(nowMs: number): QueuePodEffect[] {
    const effects: QueuePodEffect[] = [];
    const isSaving = this.#isDraining && this.#isSaved;
    this.queue.withholdJobs(isSaving || this.isBehind);
    for (const effect of this.queue.finish(nowMs)) {
      effects.push(effect);
      // This node has added every job.
      if (effect.type === "outcome") {
        effects.push({ type: "addedJobEnded", id: effect.job.id, job: effect.job });
      }
      if (effect.type === "drained") this.#isDrained = true;
    }
    this.#isDrained ||= isSaving && this.queue.tally().running === 0;
    return effects;
  }

  nextDeadlineMs(): number {
    return this.queue.nextDeadlineMs();
  }
}
