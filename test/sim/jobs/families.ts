/** The plans of parents and their children, and the checkers. They see only what workers see. */
import type { Batch, BatchCall } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { PulledJob } from "../../../sidecar/work/worker/capability-events.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { Promises } from "../replication/checkers.ts";
import { Violation } from "../work/observed.ts";

/**
 * It is the job's kind. `fragile` dies once, and a `fragile-parent` does so after its batch.
 * `doomed` waits until it is cancelled, and `late` sleeps past its deadline.
 */
export type Fate = "plain" | "flaky" | "fragile" | "doomed" | "late" | "parent" | "fragile-parent";

const ends = ["done", "dead", "cancelled", "expired"] as const;
type End = (typeof ends)[number];

/** One job of a family. Its request is its number. */
export interface Member {
  readonly number: number;
  readonly fate: Fate;
  readonly children: readonly Member[];
  /** The losses of the queue before its family began. Nothing is promised after another one. */
  readonly losses: number;
  /** The ends for which somebody has given the queue a reason so far. */
  readonly possibleEnds: Set<End>;
  id?: string;
  /** The id of the batch that it adds. */
  batchId?: string;
  /** Somebody has tried to cancel that batch. */
  mayBeCancelled?: boolean;
  /** The number of the last save that the queue has acknowledged. */
  lastSave?: number;
  /** The queue has confirmed its rejection. */
  hasDied?: boolean;
  /** The first page that any of its attempts has sent. */
  firstPage?: BatchCall;
  /** It has gone on after its batch. */
  hasReported?: boolean;
}

const leafFates: readonly Fate[] = [
  "plain",
  "plain",
  "plain",
  "flaky",
  "fragile",
  "doomed",
  "late",
];

export class Families {
  readonly members: Member[] = [];
  readonly roots: Member[] = [];
  readonly counts = {
    parents: 0,
    children: 0,
    saves: 0,
    fullPages: 0,
    stalls: 0,
    cancelled: 0,
    fencedPages: 0,
  };
  readonly #random: SeededRandom;
  readonly #promises: Pick<Promises, "losses">;

  constructor(random: SeededRandom, promises: Pick<Promises, "losses">) {
    this.#random = random;
    this.#promises = promises;
  }

  newRoot(): Member {
    const root = this.#plan("parent", 1);
    this.roots.push(root);
    return root;
  }

  memberOf({ request }: PulledJob): Member {
    const member = this.members[((request[0] ?? 0) << 8) + (request[1] ?? 0)];
    if (member === undefined) throw new Error("a worker got a request that nobody added");
    return member;
  }

  /** @param saves the numbers of all saves that have led to the delivery's checkpoint. */
  runBegan(member: Member, { id, kind }: PulledJob, saves: readonly number[]): void {
    member.id ??= id;
    this.expect(member.id === id, "child-once", member, "has two job ids");
    this.expect(kind === member.fate, "labels", member, `has the kind ${kind}`);
    const hasAll = member.lastSave === undefined || saves.includes(member.lastSave);
    this.expect(hasAll, "checkpoint", member, `lacks its save ${member.lastSave}`);
  }

  /** A look has shown the parent that its batch has ended. */
  batchEnded(parent: Member, batch: Batch): void {
    const expect = (isKept: boolean, what: string): void =>
      this.expect(isKept, "never-early", parent, `goes on, but ${what}`);
    const isWhole = batch.added === parent.children.length;
    expect(isWhole || batch.wasCancelled, `only ${batch.added} children were added`);
    expect(parent.mayBeCancelled === true || !batch.wasCancelled, "nobody has cancelled its batch");
    const children = parent.children.slice(0, batch.added);
    const open = children.find(({ possibleEnds }) => possibleEnds.size === 0);
    expect(open === undefined, `its child ${open?.number} has not ended`);
    const sum = ends.reduce((total, end) => total + batch[end], 0);
    expect(sum === batch.added, `${sum} of ${batch.added} children are counted`);
    for (const end of ends) {
      const may = children.filter(({ possibleEnds }) => possibleEnds.has(end));
      const must = may.filter(({ possibleEnds }) => possibleEnds.size === 1);
      const isRight = batch[end] >= must.length && batch[end] <= may.length;
      expect(isRight, `${batch[end]} are ${end}, and not ${must.length} to ${may.length}`);
    }
    this.counts.parents += 1;
    this.counts.children += batch.added;
    if (batch.wasCancelled) this.counts.cancelled += 1;
  }

  /** A parent that has not gone on yet, although it must in the end. */
  get waiting(): Member | undefined {
    return this.roots.find((it) => it.hasReported !== true && this.isPromised(it));
  }

  isPromised({ losses }: Member): boolean {
    return losses === this.#promises.losses;
  }

  expect(isKept: boolean, checker: string, member: Member, what: string): void {
    if (isKept || !this.isPromised(member)) return;
    throw new Violation(checker, `${member.fate} ${member.number} ${what}`);
  }

  #plan(fate: Fate, level: number): Member {
    const random = this.#random;
    const children: Member[] = [];
    const possibleEnds = new Set<End>();
    if (fate === "doomed") possibleEnds.add("cancelled");
    if (fate === "late") possibleEnds.add("expired");
    const { losses } = this.#promises;
    const member = { number: this.members.length, fate, children, losses, possibleEnds };
    this.members.push(member);
    const count = fate.endsWith("parent") ? random.integer(0, level === 1 ? 6 : 3) : 0;
    while (children.length < count) {
      const isParent = level < 4 && random.chance(level === 1 ? 0.12 : 0.25);
      const fates = isParent ? (["parent", "fragile-parent"] as const) : leafFates;
      children.push(this.#plan(random.pick(fates), level + 1));
    }
    return member;
  }
}

export function requestOf({ number }: Member): Uint8Array {
  return Uint8Array.of(number >> 8, number);
}
