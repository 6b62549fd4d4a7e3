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
 * pod then no longer counts as staying for interim pods, which starts them. After ten minutes,
 * every eviction is admitted. Nothing tells us that a drain was cancelled. So the wait is forgotten
 * ten minutes after that, or as soon as its pod is stopping or no longer a member.
 *
 * **Failures.** The webhook fails open. If no leader responds, any operator refuses an eviction
 * whose wait is stored already (operator/controller/terms/eviction-reviews.ts).
 */
import type { NodeId } from "../../runtime/pure/ports.ts";
import { livingMembers } from "./interim-pods.ts";
import { isMemberOf } from "./members.ts";
import type { DemandPod, Term, WaitingEviction } from "./queue-term.ts";

export const maxEvictionWaitMs = 600_000;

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

/** @returns the wait, or undefined if this queue admits the pod's eviction. */
export function waitOfEviction(
  nodeId: NodeId,
  { term, pods, admitted }: EvictedQueue,
  nowEpochMs: number,
): WaitingEviction | undefined {
  const [last, ...others] = livingMembers(term, pods).filter(
    (it) =>
      it.state === "running" && (it.nodeId === nodeId || !admitted.has(it.nodeId, nowEpochMs)),
  );
  if (last?.nodeId !== nodeId || others.length > 0) return undefined;
  const { sinceEpochMs = nowEpochMs - (nowEpochMs % 1_000) } =
    remainingEviction(term, pods, nowEpochMs) ?? {};
  return nowEpochMs - sinceEpochMs < maxEvictionWaitMs ? { nodeId, sinceEpochMs } : undefined;
}

/** When a wait is forgotten at the latest. */
export function forgottenAtEpochMs(eviction: WaitingEviction | undefined): number {
  return (eviction?.sinceEpochMs ?? Infinity) + 2 * maxEvictionWaitMs;
}

/** @returns the term's eviction, unless it is to be forgotten. */
export function remainingEviction(
  term: Term,
  pods: readonly DemandPod[],
  nowEpochMs: number,
): WaitingEviction | undefined {
  const { eviction } = term;
  if (eviction === undefined || nowEpochMs >= forgottenAtEpochMs(eviction)) return undefined;
  const isRunning = pods.some((it) => it.nodeId === eviction.nodeId && it.state === "running");
  return isRunning && isMemberOf(term, eviction) ? eviction : undefined;
}
