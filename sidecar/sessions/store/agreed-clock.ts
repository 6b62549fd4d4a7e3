import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { WallClock } from "../../../runtime/index.ts";

/** A smaller difference is within the error of a measurement, so the local clock is used. */
const toleratedMs = 500;
/** Clocks that differ by less than this agree: such an error in an expiry does little harm. */
const harmlessMs = 10_000;

/**
 * The median of several nodes' wall clocks. Versions and expiries are stored as wall-clock times,
 * so a single host with a wrong clock must not decide them.
 */
export class AgreedClock implements WallClock {
  /** This host's own clock, which is what it reports to others. */
  readonly own: WallClock;
  /** A monotonic clock, which does not jump when the host's time is corrected. */
  readonly #clock: Clock;
  /** Each node's wall-clock time minus `#clock`. */
  readonly #offsetsMs = new Map<NodeId, number>();
  /** The median offset. Undefined while no clock is known. */
  #medianOffsetMs: number | undefined;

  constructor(own: WallClock, clock: Clock) {
    this.own = own;
    this.#clock = clock;
  }

  nowEpochMs(): number {
    const ownMs = this.own.nowEpochMs();
    if (this.#medianOffsetMs === undefined) return ownMs;
    const agreedMs = Math.round(this.#medianOffsetMs + this.#clock.nowMs());
    return Math.abs(agreedMs - ownMs) < toleratedMs ? ownMs : agreedMs;
  }

  /**
   * Whether enough clocks are known: all of them, or a majority that agrees. Any single clock, this
   * host's too, may be an hour off.
   */
  hasQuorum(members: readonly { readonly nodeId: NodeId }[]): boolean {
    const known = members.flatMap(({ nodeId }) => this.#offsetsMs.get(nodeId) ?? []);
    return areEnough(known, members.length, this.#medianOffsetMs);
  }

  /** Records that a node's clock showed `epochMs`, `agoMs` ago. */
  observe(nodeId: NodeId, epochMs: number, agoMs: number): void {
    // A slow round trip gives an imprecise sample, so an earlier one is preferred.
    if (agoMs > toleratedMs && this.#offsetsMs.has(nodeId)) return;
    this.#offsetsMs.set(nodeId, epochMs + agoMs - this.#clock.nowMs());
    this.#updateMedian();
  }

  /**
   * Forgets the clocks of all other nodes, but only once enough of these are known. Otherwise a
   * session that was created by the right time could expire by a wrong one. A node that is only
   * unavailable still counts.
   */
  retainOnly(nodeIds: ReadonlySet<NodeId>): void {
    const retained = [...this.#offsetsMs].flatMap(([it, offsetMs]) =>
      nodeIds.has(it) ? offsetMs : [],
    );
    if (!areEnough(retained, nodeIds.size, medianOf(retained))) return;
    for (const nodeId of this.#offsetsMs.keys()) {
      if (!nodeIds.has(nodeId)) this.#offsetsMs.delete(nodeId);
    }
    this.#updateMedian();
  }

  #updateMedian(): void {
    this.#medianOffsetMs = medianOf([...this.#offsetsMs.values()]);
  }
}

/** For an even count it takes the lower one, so that all nodes choose the same clock. */
function medianOf(offsetsMs: readonly number[]): number | undefined {
  const sorted = offsetsMs.toSorted((one, other) => one - other);
  return sorted[Math.floor((sorted.length - 1) / 2)];
}

/**
 * @param count The number of all clocks, known or not.
 * @param agreedMs The offset with which a majority must agree.
 */
function areEnough(known: readonly number[], count: number, agreedMs?: number): boolean {
  if (known.length === count) return true;
  const agreeing = known.filter((it) => Math.abs(it - (agreedMs ?? it)) < harmlessMs);
  return agreeing.length > count / 2;
}
