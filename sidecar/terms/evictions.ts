/**
 * The eviction of a queue's last replica waits until another pod has the queue.
 *
 * **Problem.** Interim pods (interim-pods.ts) cannot start while no node has room, and that is an
 * ordinary drain. Unlike a deletion, an eviction can be refused, and a drain repeats it.
 *
 * **Rule.** An eviction is refused if its pod is the only member that stays, and the queue has
 * state. A pod whose eviction was just admitted does not stay, because a drain sends all at once.
 *
 * **The wait.** The first refusal is stored with the term, so it survives a change of leader. The
 * pod then no longer counts as staying, which starts the interim pods. After ten minutes, every
 * eviction is admitted. Nothing tells us that a drain was cancelled. So the wait is forgotten when
 * its eviction has not been repeated for two minutes, or its pod is stopping or no longer a member.
 *
 * **Turns.** A disruption budget may refuse an eviction that we have admitted, again and again. The
 * waiting member goes next then, because the other is refused while it waits. If the budget refuses
 * that one too, the wait moves to the other, and keeps its start.
 *
 * **Failures.** The webhook fails open. But a drain may evict the leader too, so an operator
 * without one refuses all members for a minute (operator/controller/terms/eviction-reviews.ts).
 */
import type { NodeId } from "../../runtime/pure/ports.ts";
import { livingMembers } from "./interim-pods.ts";
import { isMemberOf } from "./members.ts";
import type { DemandPod, Term, WaitingEviction } from "./queue-term.ts";

export const maxEvictionWaitMs = 600_000;

/** Drains repeat an eviction every 5 to 60 s. */
export const cancelledAfterMs = 120_000;

/** The pod's deletion arrives sooner. If none does, a disruption budget has refused it. */
const admittedForMs = 10_000;

/** The evictions that were admitted, but whose pods may not be listed as stopping yet. */
export class AdmittedEvictions {
  /** The oldest is first. */
  readonly #admittedAtMs = new Map<NodeId, number>();

  add(nodeId: NodeId, nowMs: number): void {
    for (const other of this.#admittedAtMs.keys()) {
      if (this.has(other, nowMs)) break;
      this.#admittedAtMs.delete(other);
    }
    this.#admittedAtMs.delete(nodeId);
    this.#admittedAtMs.set(nodeId, nowMs);
  }

  has(nodeId: NodeId, nowMs: number): boolean {
    return nowMs - (this.#admittedAtMs.get(nodeId) ?? -Infinity) < admittedForMs;
  }
}

/** A queue with state, at the time of an eviction. */
export interface EvictedQueue {
  readonly term: Term;
  /** They include the members of the term that have not terminated. */
  readonly pods: readonly DemandPod[];
  readonly admitted: AdmittedEvictions;
}

/** @returns the wait that holds this pod unless it `isOver`, or undefined if another one stays. */
export function waitOfEviction(
  nodeId: NodeId,
  { term, pods, admitted }: EvictedQueue,
  nowEpochMs: number,
): WaitingEviction | undefined {
  const running = livingMembers(term, pods).filter(({ state }) => state === "running");
  if (!running.some((it) => it.nodeId === nodeId)) return undefined;
  const stored = remainingEviction(term, pods);
  const other = running.find((it) => it.nodeId !== nodeId && !admitted.has(it.nodeId, nowEpochMs));
  if (other !== undefined) return other.nodeId === stored?.nodeId ? stored : undefined;
  return { nodeId, sinceEpochMs: stored?.sinceEpochMs ?? nowEpochMs - (nowEpochMs % 1_000) };
}

export function isOver({ sinceEpochMs }: WaitingEviction, nowEpochMs: number): boolean {
  return nowEpochMs - sinceEpochMs >= maxEvictionWaitMs;
}

/** @returns the term's eviction, while its pod is a running member. */
export function remainingEviction(
  term: Term,
  pods: readonly DemandPod[],
): WaitingEviction | undefined {
  const { eviction } = term;
  if (eviction === undefined) return undefined;
  const isRunning = pods.some((it) => it.nodeId === eviction.nodeId && it.state === "running");
  return isRunning && isMemberOf(term, eviction) ? eviction : undefined;
}
