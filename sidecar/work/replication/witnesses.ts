/** Decides when a primary or a backup treats its unresponsive partner as failed. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { drawbackOf, tierOf } from "../../terms/members.ts";
import { type DemandPod, hasEnded, type Member } from "../../terms/queue-term.ts";

/** How long a pod bears its partner's silence if it hears a third pod, and if it does not. */
export interface Patience {
  readonly witnessedMs: number;
  readonly aloneMs: number;
  /**
   * The least time if it is stopping and its partner stays. On a busy node that pod may only be
   * slow, and a queue that goes on without it would end with the stopping pod.
   */
  readonly stoppingMs: number;
}

/**
 * A pod with a witness always asks before its partner without one, so the better side goes on. But
 * a pod that stays needs no witness against a stopping partner, and so asks before that one.
 */
export const patience = {
  primary: { witnessedMs: 3_000, aloneMs: 15_000, stoppingMs: 8_000 },
  backup: { witnessedMs: 5_000, aloneMs: 10_000, stoppingMs: 12_000 },
} as const;

/** Within this time, a pod that replaces a stopping one appears in the authority's notice. */
export const replacementWaitMs = 3_000;

/** A message that arrives this soon after a silence began may have been sent before its cause. */
const inFlightMs = 1_000;

/** The pods of the Demand as the authority lists them, and whether this pod hears any of them. */
export class Witnesses {
  readonly #self: NodeId;
  #pods = new Map<NodeId, DemandPod>();
  #spares: readonly DemandPod[] = [];
  #living = 0;
  #isPodStarting = false;
  #heardAtMs = -Infinity;
  /** When each listed pod last sent a message. */
  readonly #podsHeardAtMs = new Map<NodeId, number>();

  constructor(self: NodeId) {
    this.#self = self;
  }

  get pods(): Iterable<DemandPod> {
    return this.#pods.values();
  }

  /**
   * The other eligible pods that run and are not stopping. The best backup for this pod comes
   * first, and of equal ones the one that started last, because it will stay longest.
   */
  get spares(): readonly DemandPod[] {
    return this.#spares;
  }

  /** Whether there is a spare, or a pod is starting. */
  get expectsSuccessor(): boolean {
    return this.#isPodStarting || this.#spares.length > 0;
  }

  setPods(pods: readonly DemandPod[], isPodStarting = false): void {
    this.#isPodStarting = isPodStarting;
    this.#pods = new Map(pods.map((it) => [it.nodeId, it]));
    this.#spares = pods
      .filter((it) => it.nodeId !== this.#self && it.isEligible && it.state === "running")
      .sort(
        (one, other) =>
          this.drawbackOf(one) - this.drawbackOf(other) || other.startedAtMs - one.startedAtMs,
      );
    this.#living = pods.filter(({ state }) => state !== "ended").length;
    for (const nodeId of this.#podsHeardAtMs.keys()) {
      if (!this.#pods.has(nodeId)) this.#podsHeardAtMs.delete(nodeId);
    }
  }

  heardPod({ nodeId }: Member, nowMs: number): void {
    if (nodeId === this.#self) return;
    this.#heardAtMs = nowMs;
    if (this.#pods.has(nodeId)) this.#podsHeardAtMs.set(nodeId, nowMs);
  }

  hasHeard({ nodeId }: Member, sinceMs: number): boolean {
    return (this.#podsHeardAtMs.get(nodeId) ?? -Infinity) >= sinceMs;
  }

  /** A worker is a witness only if there is no third pod. */
  heardWorker(nowMs: number): void {
    if (this.#living < 3) this.#heardAtMs = nowMs;
  }

  /** Whether the member is not known to be stopping or to have ended. */
  isStaying(member: Member): boolean {
    const pod = this.#pods.get(member.nodeId);
    return !hasEnded(member, pod) && pod?.state !== "stopping";
  }

  /** Whether this pod stays, and its partner does not. */
  outlasts(partner: Member): boolean {
    return this.#pods.get(this.#self)?.state !== "stopping" && !this.isStaying(partner);
  }

  /** A pod outside the term is no longer listed once it has ended. */
  isListed({ nodeId }: Member): boolean {
    return this.#pods.has(nodeId);
  }

  /** How poor a backup the member would be for this pod. */
  drawbackOf({ nodeId }: Member): number {
    const pod = this.#pods.get(nodeId);
    const self = this.#pods.get(this.#self);
    return pod && self ? drawbackOf(pod, self) : 0;
  }

  /** Whether this pod should leave the queue to that one, as a standby does to a producer. */
  yieldsTo({ nodeId }: Member): boolean {
    const pod = this.#pods.get(nodeId);
    const self = this.#pods.get(this.#self);
    return pod !== undefined && self !== undefined && tierOf(pod) < tierOf(self);
  }

  hasEnded(member: Member): boolean {
    return hasEnded(member, this.#pods.get(member.nodeId));
  }

  /** Whether it is time to ask for a term without this partner. */
  givesUp(partner: Member, silence: { sinceMs: number; nowMs: number }, wait: Patience): boolean {
    if (this.hasEnded(partner)) return true;
    const hasWitness = this.#heardAtMs > silence.sinceMs + inFlightMs;
    const isStopping = this.#pods.get(this.#self)?.state === "stopping";
    const waitMs = hasWitness || this.outlasts(partner) ? wait.witnessedMs : wait.aloneMs;
    const leastMs = isStopping && this.isStaying(partner) ? wait.stoppingMs : 0;
    return silence.nowMs - silence.sinceMs >= Math.max(waitMs, leastMs);
  }
}
