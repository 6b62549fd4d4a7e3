/**
 * Decides what a relief pod does about slow disks. Reads are always served.
 *
 * A disk is *slow* if its checkpoint was older than promised in the last minute. That is only
 * reported. It is *behind* while it holds too many pages (store/transactions.ts). A primary's
 * writes then wait at their fronts. A disk that is both is *stalled*, and its pod refuses writes. A
 * write is also refused if stalled disks leave the owners of its key without a quorum. Touches,
 * revocations and the rewrites that reads need use a reserve.
 *
 * A pod whose disk is the only slow one hands its partitions over once it has stalled, because the
 * others can write without it.
 */
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import type { Disks } from "../protocol/ring-backend.ts";
import { isMajority } from "../ring/index.ts";
import type { RecordFile } from "../store/record-file.ts";
import type { Entry } from "../store/records/index.ts";
import type { Pong } from "../wire/peer-codec.ts";

/** docs/sessions/backup.md promises that a power cut loses no more than this. */
const promisedAgeMs = 5_000;
const slowForMs = 60_000;

type DiskState = Pick<Pong, "isDiskSlow" | "isDiskStalled">;

/** The dependencies of a watch. */
export interface DiskWatchComponents {
  readonly self: NodeId;
  readonly file: Pick<RecordFile<unknown>, "checkpointAgeMs" | "keepsUpWith">;
  /** The last state of each member that is connected. The caller keeps it up to date. */
  readonly members: ReadonlyMap<NodeId, DiskState>;
  readonly ownersOf: (key: string) => readonly NodeId[];
  readonly clock: Clock;
}

/** Whether some owners cannot store a write, and those that can are not a quorum. */
export function blocksQuorum<State>(
  owners: readonly NodeId[],
  connected: ReadonlyMap<NodeId, State>,
  isUnable: (state: State) => boolean,
): boolean {
  const isUnableAt = (owner: NodeId): boolean | undefined => {
    const state = connected.get(owner);
    return state === undefined ? undefined : isUnable(state);
  };
  return owners.some(isUnableAt) && !isMajority(owners, (it) => isUnableAt(it) === false);
}

/** The disks of one pod and its peers. */
export class DiskWatch implements Disks {
  readonly #components: DiskWatchComponents;
  #slowUntilMs = -Infinity;
  /** Whether it has stalled since it became slow. */
  #hasStalled = false;

  constructor(components: DiskWatchComponents) {
    this.#components = components;
  }

  /** The state of this pod's disk. Read it at least once a second. */
  get state(): DiskState {
    const { file } = this.#components;
    const isDiskSlow = this.#isSlow();
    return { isDiskSlow, isDiskStalled: isDiskSlow && !file.keepsUpWith([], false) };
  }

  /** What is wrong with this pod's disk, as a clause. */
  get problem(): string | undefined {
    if (!this.#isSlow()) return undefined;
    return (
      `its disk is too slow, so its checkpoint was more than ${promisedAgeMs / 1_000} s old in ` +
      "the last minute. A power cut would lose more than that, and writes may be refused. " +
      "Give it a disk with more operations a second"
    );
  }

  get givesWay(): boolean {
    if (!this.#hasStalled || !this.#isSlow()) return false;
    const { self, members } = this.#components;
    const others = [...members].filter(([member]) => member !== self);
    return others.length >= 2 && others.every(([, { isDiskSlow }]) => !isDiskSlow);
  }

  refusalOf(entry: Entry, isUrgent: boolean): "rejected" | "slow" | undefined {
    const { file, members, ownersOf } = this.#components;
    if (file.keepsUpWith([entry], isUrgent)) {
      const isStalled = (it: DiskState): boolean => it.isDiskStalled;
      return !isUrgent && blocksQuorum(ownersOf(entry[0]), members, isStalled) ? "slow" : undefined;
    }
    if (!this.#isSlow()) return "rejected";
    this.#hasStalled = true;
    return this.givesWay ? "rejected" : "slow";
  }

  #isSlow(): boolean {
    const { file, clock } = this.#components;
    const nowMs = clock.nowMs();
    if (nowMs >= this.#slowUntilMs) this.#hasStalled = false;
    if ((file.checkpointAgeMs ?? 0) > promisedAgeMs) this.#slowUntilMs = nowMs + slowForMs;
    return nowMs < this.#slowUntilMs;
  }
}
