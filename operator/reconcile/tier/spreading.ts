/**
 * Moves relief pods apart. The scheduler only prefers to spread them, and never moves a pod. So
 * after a drain two stay on one node, and its loss would make their sessions unavailable. In a
 * larger tier, a node with too few pods lacks the capacity for its replica of every session.
 *
 * The operator evicts a pod of the fullest node if a *free* node admits it, and all relief pods
 * have been ready and in sync for a while. A node is free if it has at least two relief pods fewer.
 * The wait lets a rollout finish, which ignores the disruption budget. The budget prevents the
 * eviction from overlapping with those of node drains.
 *
 * Only the scheduler knows whether the pod and its disk fit the free node. If the pods end up on
 * the same nodes and no more evenly, the operator stops until that changes, or until a later search
 * finds a free node that it has not tried. A new leader has forgotten that, and tries once more.
 */
import { isChanging, type ReliefPod, type Ring } from "./ring.ts";
import { syncedEpochOf } from "./stuck-relief-pods.ts";

const spreadingTimes = { settleMs: 30_000, searchMs: 60_000, afterMoveMs: 3_600_000 } as const;

/** The eviction of a relief pod. */
export interface Move {
  readonly pod: string;
  readonly uid: string;
  readonly nodeName: string;
  /** The nodes that could take it. */
  readonly freeNodes: readonly string[];
}

/** A move, and how the pods were spread before it. */
interface LastMove {
  readonly move: Move;
  readonly nodes: string;
  readonly crowding: number;
  readonly atMs: number;
}

/** The moves of one tier. */
export class Spreading {
  #pods: readonly ReliefPod[] = [];
  #searchAtMs = Infinity;
  #last: LastMove | undefined;
  #failedMove: Move | undefined;

  /** When to call `choose`. Infinity while there is nothing to move, or a move would be unsafe. */
  get searchAtMs(): number {
    return this.#searchAtMs;
  }

  /** The last move, if its pod shares a node again. */
  get failedMove(): Move | undefined {
    return this.#failedMove;
  }

  /** Call this with each change of the relief pods. */
  observe(pods: readonly ReliefPod[], ring: Ring, nowMs: number): void {
    this.#pods = pods;
    const isSettled =
      ring.members === ring.pods &&
      !isChanging(ring) &&
      pods.every((it) => it.isReady && !it.deletion && syncedEpochOf(it) === ring.epoch);
    const isOver = this.#last?.nodes !== this.#nodes || this.#crowding < this.#last.crowding;
    if (isSettled && isOver) this.#last = this.#failedMove = undefined;
    if (!isSettled || this.#sharing.length === 0) {
      this.#searchAtMs = Infinity;
      return;
    }
    const last = this.#last;
    if (pods.every(({ uid }) => uid !== last?.move.uid)) this.#failedMove = last?.move;
    if (this.#searchAtMs < Infinity) return;
    const retryAtMs = (last?.atMs ?? -Infinity) + spreadingTimes.afterMoveMs;
    this.#searchAtMs = Math.max(nowMs + spreadingTimes.settleMs, retryAtMs);
  }

  /** @param nodes those that are schedulable, and that admit the tier's pods. */
  choose(nodes: readonly string[], nowMs: number): Move | undefined {
    if (nowMs < this.#searchAtMs) return undefined;
    const { afterMoveMs, searchMs } = spreadingTimes;
    this.#searchAtMs = nowMs + (this.#last === undefined ? searchMs : afterMoveMs);
    const tried = new Set(this.#last?.move.freeNodes);
    // A pod that cannot return to its node might stay pending.
    const chosen = this.#sharing.findLast(({ nodeName = "" }) => nodes.includes(nodeName));
    const freeNodes = nodes.filter(
      (it) => this.#countOn(it) <= this.#countOn(chosen?.nodeName) - 2,
    );
    if (chosen === undefined || freeNodes.every((it) => tried.has(it))) return undefined;
    const { pod, uid = "", nodeName = "" } = chosen;
    return { pod, uid, nodeName, freeNodes };
  }

  /** Call this when the API server has accepted the eviction. */
  evicted(move: Move, nowMs: number): void {
    this.#last = { move, nodes: this.#nodes, crowding: this.#crowding, atMs: nowMs };
    this.#failedMove = undefined;
    this.#searchAtMs = Infinity;
  }

  #countOn(node: string | undefined): number {
    return this.#pods.filter(({ nodeName }) => nodeName === node).length;
  }

  get #nodes(): string {
    return [...new Set(this.#pods.map(({ nodeName }) => nodeName ?? ""))].sort().join();
  }

  /** It falls with each move to a free node. */
  get #crowding(): number {
    return this.#pods.reduce((sum, { nodeName }) => sum + this.#countOn(nodeName), 0);
  }

  /** The pods that share a node. Those of the fullest node come last. */
  get #sharing(): readonly ReliefPod[] {
    const byNode = Map.groupBy(this.#pods, ({ nodeName }) => nodeName);
    const shared = [...byNode.values()].filter(({ length }) => length > 1);
    return shared.sort((left, right) => left.length - right.length).flat();
  }
}

/** Why the operator has stopped, and what to do. */
export function describeFailedMove({ pod, freeNodes: [free = ""] }: Move): string {
  return (
    `The operator has evicted ${pod}, but it did not move to a free node such as ${free}: that ` +
    "node lacks CPU or memory, or cannot attach the pod's disk. The operator has stopped trying. " +
    "Make room there or add a node, and then delete the pod."
  );
}
