/** Decides when a silent partner is given up. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { type DemandPod, hasEnded, type Member } from "../../terms/queue-term.ts";

/** How long a pod bears its partner's silence if it hears a third pod, and if it does not. */
export interface Patience {
  readonly witnessedMs: number;
  readonly aloneMs: number;
}

/** The primary is quicker with a witness and slower without, so the better side asks first. */
export const patience = {
  primary: { witnessedMs: 3_000, aloneMs: 15_000 },
  backup: { witnessedMs: 5_000, aloneMs: 10_000 },
} as const;

/** Within this time, a pod that replaces a stopping one appears in the authority's notice. */
export const replacementWaitMs = 3_000;

/** A message that arrives this soon after a silence began may have been sent before its cause. */
const inFlightMs = 1_000;

/** The pods of the Demand as the authority lists them, and whether this pod hears any of them. */
export class Witnesses {
  #pods = new Map<NodeId, DemandPod>();
  #living = 0;
  #spansHosts = false;
  #isPodStarting = false;
  #heardAtMs = -Infinity;

  get pods(): Iterable<DemandPod> {
    return this.#pods.values();
  }

  /** Whether the eligible pods are on more than one host. */
  get spansHosts(): boolean {
    return this.#spansHosts;
  }

  setPods(pods: readonly DemandPod[], isPodStarting = false): void {
    this.#isPodStarting = isPodStarting;
    const eligible = pods.filter(({ isEligible, state }) => isEligible && state === "running");
    this.#spansHosts = new Set(eligible.map(({ host }) => host)).size > 1;
    this.#pods = new Map(pods.map((it) => [it.nodeId, it]));
    this.#living = pods.filter(({ state }) => state !== "ended").length;
  }

  heardPod(nowMs: number): void {
    this.#heardAtMs = nowMs;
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

  /** A pod outside the term is no longer listed once it has ended. */
  isListed({ nodeId }: Member): boolean {
    return this.#pods.has(nodeId);
  }

  /** Whether another eligible pod is running, and not stopping. */
  hasSuccessorTo({ nodeId }: Member): boolean {
    return [...this.pods].some(
      (it) => it.nodeId !== nodeId && it.isEligible && it.state === "running",
    );
  }

  /** Whether there is such a pod, or one is starting. */
  expectsSuccessorTo(member: Member): boolean {
    return this.#isPodStarting || this.hasSuccessorTo(member);
  }

  isOfJob({ nodeId }: Member): boolean {
    return this.#pods.get(nodeId)?.isOfJob === true;
  }

  hasEnded(member: Member): boolean {
    return hasEnded(member, this.#pods.get(member.nodeId));
  }

  hostOf(nodeId: NodeId): string | undefined {
    return this.#pods.get(nodeId)?.host;
  }

  /** Whether it is time to ask for a term without this partner. */
  givesUp(partner: Member, silence: { sinceMs: number; nowMs: number }, wait: Patience): boolean {
    if (this.hasEnded(partner)) return true;
    const hasWitness = this.#heardAtMs > silence.sinceMs + inFlightMs;
    return silence.nowMs - silence.sinceMs >= (hasWitness ? wait.witnessedMs : wait.aloneMs);
  }
}
