/**
 * Decides which owners a search queries, and which of their matches it accepts.
 *
 * A write is acknowledged when a majority of the owners has it. So one owner alone may have missed
 * a sign-out, but at least one owner in any majority has seen it. A match counts if all owners of a
 * majority report it with the same version. Any other key that one of them reports is *disputed*,
 * and its primary decides.
 */
import type { NodeId } from "../../../../runtime/pure/ports.ts";
import { type Epoch, ringOf } from "../../ring/index.ts";
import { partitionCount, partitionOf } from "../../store/records/index.ts";
import type { Row } from "./results.ts";

/** A record that matches at one owner. */
export interface Match extends Row {
  /** Its term and version. */
  readonly version: string;
}

/** A part of one owner's matches, in the order of partitions and keys. */
export interface ScanPage {
  readonly matches: readonly Match[];
  readonly isComplete: boolean;
  /** The last key that the owner has examined, on this page or before. */
  readonly after: string | undefined;
  /** The generations of the members' stores, as far as the owner knows them. */
  readonly generations: ReadonlyMap<NodeId, number>;
}

/** The remaining partitions of one owner, and its cursor. */
export interface Assignment {
  readonly pod: NodeId;
  /** In ascending order. */
  readonly partitions: readonly number[];
  readonly after: string | undefined;
}

interface Report {
  readonly matches: Map<string, Match>;
  /** Undefined until the owner has scanned the whole partition. */
  generations?: ScanPage["generations"];
}

/** One scan of all partitions, in one epoch. */
export class Quorums {
  readonly agreed: Row[] = [];
  readonly disputed: string[] = [];
  readonly epoch: Epoch;
  /** The partitions that have no majority yet. */
  readonly #open = new Map<number, Map<NodeId, Report>>();
  readonly #failed = new Set<NodeId>();
  #waitingCount = 0;

  constructor(epoch: Epoch) {
    this.epoch = epoch;
    for (let partition = 0; partition < partitionCount; partition += 1) {
      this.#open.set(partition, new Map());
    }
  }

  get isComplete(): boolean {
    return this.#open.size === 0;
  }

  /** The matches that it holds. One may count twice while its partition has no majority. */
  get heldCount(): number {
    return this.agreed.length + this.disputed.length + this.#waitingCount;
  }

  /**
   * Call it when all earlier assignments have ended.
   * @returns nothing if only owners are left that have failed. The next call tries those again.
   */
  assign(): Assignment[] {
    const partitionsOf = new Map<NodeId, number[]>();
    for (const [partition, reports] of this.#open) {
      const { current } = ringOf(this.epoch).ownersOf(partition);
      const pods = current.filter((pod) => !reports.has(pod) && !this.#failed.has(pod));
      for (const pod of pods.slice(0, this.#majorityOf(partition) - reports.size)) {
        reports.set(pod, { matches: new Map() });
        const partitions = partitionsOf.get(pod) ?? [];
        partitions.push(partition);
        partitionsOf.set(pod, partitions);
      }
    }
    if (partitionsOf.size === 0) this.#failed.clear();
    return [...partitionsOf].map(([pod, partitions]) => ({ pod, partitions, after: undefined }));
  }

  /** The owner has not responded, or is not in sync. Others take the rest of its assignment. */
  fail({ pod, partitions }: Assignment): void {
    this.#failed.add(pod);
    for (const partition of partitions) this.#discard(partition, pod);
  }

  /** @returns the rest of the assignment, if there is one. */
  add({ pod, partitions }: Assignment, page: ScanPage): Assignment | undefined {
    for (const match of page.matches) {
      const report = this.#open.get(partitionOf(match.key))?.get(pod);
      if (report === undefined || report.generations !== undefined) continue;
      report.matches.set(match.key, match);
      this.#waitingCount += 1;
    }
    const { isComplete, after, generations } = page;
    const firstOpen = isComplete ? Infinity : after === undefined ? 0 : partitionOf(after);
    for (const partition of partitions) {
      const reports = partition < firstOpen ? this.#open.get(partition) : undefined;
      const report = reports?.get(pod);
      if (reports === undefined || report === undefined) continue;
      report.generations = generations;
      this.#review(partition, reports);
    }
    if (isComplete) return undefined;
    return { pod, partitions: partitions.filter((it) => it >= firstOpen), after };
  }

  #review(partition: number, reports: Map<NodeId, Report>): void {
    const whole = [...reports].filter(([, { generations }]) => generations !== undefined);
    if (whole.length < this.#majorityOf(partition)) return;
    for (const [pod, { generations }] of whole) {
      // A store that has been replaced may still run, and is in no majority
      // (sessions/ring/owner.ts).
      const own = generations?.get(pod) ?? 0;
      if (whole.every(([, other]) => (other.generations?.get(pod) ?? 0) <= own)) continue;
      this.fail({ pod, partitions: [partition], after: undefined });
      return;
    }
    const all = whole.map(([, { matches }]) => matches);
    for (const matches of all) this.#waitingCount -= matches.size;
    for (const matches of all) {
      for (const [key, { version, cells }] of matches) {
        if (all.every((it) => it.get(key)?.version === version)) this.agreed.push({ key, cells });
        else this.disputed.push(key);
        for (const it of all) it.delete(key);
      }
    }
    this.#open.delete(partition);
  }

  #discard(partition: number, pod: NodeId): void {
    const reports = this.#open.get(partition);
    this.#waitingCount -= reports?.get(pod)?.matches.size ?? 0;
    reports?.delete(pod);
  }

  #majorityOf(partition: number): number {
    return Math.floor(ringOf(this.epoch).ownersOf(partition).current.length / 2) + 1;
  }
}
