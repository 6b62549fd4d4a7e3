/**
 * An owner: it stores records, responds to reads and writes, and copies the records that it lacks.
 *
 * **The problem.** A majority is only worth something if its members remember what they have
 * acknowledged. But a relief pod may restart with all of its store, with a part of it, or with
 * none. And a pod that was thought dead, and has been replaced, may still run beside its successor.
 *
 * **Generations.** Each store has a generation: a number that is higher than that of the member's
 * earlier stores. Every request names the generations of all owners that it is about, its sender
 * included, and an owner refuses a request that names a lower one than it knows. A new store counts
 * for a partition only when it has copied from all other owners, each of which has first committed
 * the new generation. From then on no majority can include the former store. Generations are
 * ordered so that two new stores of one member cannot each be accepted by another owner.
 *
 * **A restart with the old store** is like a pause. The owner's state is committed with its records:
 * its generation, its view, and the partitions in which it is in sync. It counts for these again
 * without hearing anybody, unless it has missed an epoch. So a restart does not stop the tier while
 * another owner is dead. A store that may have lost a commit has no state, and is a new store.
 *
 * **A higher generation of the own member** means one of two things.
 * - All other owners have accepted this pod before. Then it has been *replaced*. It deletes its
 *   records and takes no further part, also after a restart. If it came back with a new generation,
 *   it would evict its successor, and so lose a store at a moment that nobody has chosen.
 * - Otherwise this pod is the successor, and its clock is behind or its volume is an old one. It
 *   takes a generation above the other, and starts as a new store.
 *
 * **Former members** may remember a generation that all members have forgotten with their stores.
 * A new store whose clock is behind would take it for its successor's. So generations are not
 * learned from an older epoch, from a non-member, or from a store that has been replaced and still
 * runs. A pod that joins also forgets those of the others. This is safe because nobody copies from
 * a joining pod, and it learns them again from the majority from which it copies. An owner that has
 * merely missed an epoch must not forget: if two did, one could accept a replaced store again.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { Copying, type CopyRequest } from "./copying.ts";
import { Knowledge, type View } from "./knowledge.ts";
import type { Answer, Entry, FoundEntries, Place, Request } from "./messages.ts";
import { type Epoch, hasMember, partitionCount, partitionOf } from "./owners.ts";
import { compareRecords, type SessionRecord } from "./record.ts";
import { isUnwanted, joinSums, lackingBy, sumBytes, sumsOf, type Sums, unwanted } from "./sums.ts";

/** An owner's records. A record that was put is visible to the next call. */
export interface RecordStore {
  get(key: string): SessionRecord | undefined;
  /** @param before What `get` returns for the key. */
  put(entry: Entry, before: SessionRecord | undefined): void;
  /** Iterates lazily over the rest of a partition, in the order of keys. */
  list(from: Place): Iterable<Entry>;
  /**
   * Iterates lazily over the entries that have a tag, by partition and key. Values may be left
   * empty.
   * @param partitions In ascending order.
   * @param after The last key of the previous page.
   */
  tagged(tag: string, partitions: ReadonlySet<number>, after?: string): Iterable<Entry>;
  /** Records that expired before this time may have been purged. In ms since 1970. */
  readonly forgottenBeforeMs: number;
  /** Deletes up to `count` entries of a partition, and returns how many it found. */
  drop(partition: number, count: number): number;
}

/** The highest term of each partition. It is as durable as the records. */
export interface TermStore {
  readonly all: ReadonlyMap<number, number>;
  set(partition: number, term: number): void;
}

/** The state that an owner retains across restarts. Its field names are part of the file format. */
export interface OwnerState {
  readonly generation: number;
  readonly view: View;
  /** The partitions in which it is in sync, in the epoch of `view`. */
  readonly inSync: readonly number[];
  /** The last pod that all other owners have accepted with this generation. */
  readonly acceptedPod: string | undefined;
}

/** Stores an owner's state. It must not be committed before the records that were put earlier. */
export interface StateStore {
  /** Undefined if the store is new, or may have lost a commit. */
  readonly saved: OwnerState | undefined;
  save(state: OwnerState): void;
}

/** The inputs of an owner. */
export type OwnerInput =
  /** From the operator or `spillway up`, which decide on epochs. */
  | { readonly type: "epoch"; readonly epoch: Epoch }
  | { readonly type: "request"; readonly from: NodeId; readonly request: Request }
  | { readonly type: "answer"; readonly from: NodeId; readonly answer: Answer };

/** The effects of an owner. */
export type OwnerEffect =
  | { readonly type: "ask"; readonly to: NodeId; readonly request: Request }
  | { readonly type: "answer"; readonly to: NodeId; readonly answer: Answer };

/** The identity, the first epoch and the stores of an owner. */
export interface OwnerComponents {
  readonly self: NodeId;
  /** The same after a restart of the container, and different in a pod that replaces this one. */
  readonly pod: string;
  /** The generation for a new store. It grows with the date, and its lowest bits are random. */
  readonly newGeneration: number;
  /** The newest epoch that its host knows. */
  readonly epoch: Epoch;
  readonly store: RecordStore;
  readonly terms: TermStore;
  readonly state: StateStore;
}

/** The limits of a page: entries, and bytes of their values. */
const page = { entries: 1_000, bytes: 4 * 1_048_576 } as const;
/**
 * With this many entries, a page ends with its partition. A pod copies from several owners at once,
 * and calls and heartbeats wait while it works on their pages.
 */
const enoughEntries = 200;
/** This part of `newGeneration` keeps two pods from choosing the same higher generation. */
const generationSpread = 2 ** 20;
const nothing = new Uint8Array(0);
/** Owners purge expired records at times that differ by less than this. */
const toleratedMs = 5_000;

/** Tracks how full a page is. */
class PageRoom {
  #entries = 0;
  #sizeBytes = 0;

  take([, { value }]: Entry): void {
    this.#entries += 1;
    this.#sizeBytes += value?.length ?? 0;
  }

  /** Passes entries through, and adds each to the page. */
  *taking(entries: Iterable<Entry>): Iterable<Entry> {
    for (const entry of entries) {
      this.take(entry);
      yield entry;
    }
  }

  get hasEnough(): boolean {
    return this.isFull || this.#entries >= enoughEntries;
  }

  get isFull(): boolean {
    return this.#entries >= page.entries || this.#sizeBytes >= page.bytes;
  }
}

/** Stores one replica of its partitions. Invariant: a record is never replaced by an older one. */
export class Owner {
  readonly #self: NodeId;
  readonly #store: RecordStore;
  readonly #terms: TermStore;
  readonly #components: OwnerComponents;
  readonly #knowledge: Knowledge;
  readonly #copying: Copying;
  /** The partitions that this pod no longer owns, but of which it may still have records. */
  readonly #left = new Set<number>();
  #generation: number;
  #acceptedPod: string | undefined;
  #isReplaced = false;

  constructor(components: OwnerComponents, nowMs: number) {
    const { self, epoch, store, terms, newGeneration } = components;
    const { saved } = components.state;
    this.#self = self;
    this.#store = store;
    this.#terms = terms;
    this.#components = components;
    this.#generation = saved?.generation ?? newGeneration;
    this.#acceptedPod = saved?.acceptedPod;
    this.#knowledge = new Knowledge(epoch);
    this.#knowledge.learn({ epoch, generations: new Map([[self, this.#generation]]) });
    if (saved !== undefined) {
      this.#knowledge.learn(saved.view);
      this.#forgetIfJoining(saved.view.epoch, epoch);
    }
    const marks = saved && { epochNumber: saved.view.epoch.number, partitions: saved.inSync };
    this.#copying = new Copying(self, this.#knowledge, marks);
    this.#review(nowMs);
    // The previous process may have stopped before it had deleted their records.
    for (let partition = 0; partition < partitionCount; partition += 1) {
      if (!this.#keeps(partition)) this.#left.add(partition);
    }
  }

  /** Whether another pod has taken this one's place. Nothing may be sent in its name any more. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** Whether it is in sync in all partitions that it owns now or next. */
  get inSync(): boolean {
    return this.#copying.isDone;
  }

  /** Whether it may still have records of partitions that it no longer owns. */
  get hasOthers(): boolean {
    return this.#left.size > 0;
  }

  /**
   * Deletes some records of partitions that it no longer owns. Deleting all at once would take
   * seconds, on every pod at the same time. They do no harm meanwhile, because the newer of two
   * records wins.
   */
  forgetOthers(count: number): void {
    let rest = count;
    for (const partition of this.#left) {
      if (rest <= 0) return;
      const found = this.#keeps(partition) ? 0 : this.#store.drop(partition, rest);
      if (found === 0) this.#left.delete(partition);
      rest -= found;
    }
  }

  /** The newest epoch that it knows. */
  get epoch(): Epoch {
    return this.#knowledge.epoch;
  }

  /** The epoch and all generations, for a message to another owner. */
  get view(): View {
    return this.#knowledge.whole();
  }

  /** Learns from the view of another pod. @returns false if that view is outdated. */
  observe(from: NodeId, view: View, nowMs: number): boolean {
    this.#learnFrom(from, view, nowMs);
    return !this.#knowledge.isNewerThan(view);
  }

  /** Whether it is an owner of the partition, now or next, and has caught up with the others. */
  isInSync(partition: number): boolean {
    return !this.#isReplaced && this.#copying.isWhole(partition);
  }

  /** The highest term of a partition that it has voted for or seen. 0: none. */
  termOf(partition: number): number {
    return this.#terms.all.get(partition) ?? 0;
  }

  /** From now on it rejects the reads and writes of lower terms (fencing). */
  raiseTerm(partition: number, term: number): void {
    if (term > this.termOf(partition)) this.#terms.set(partition, term);
  }

  nextDeadlineMs(): number {
    return this.#isReplaced ? Infinity : this.#copying.nextDeadlineMs();
  }

  advance(nowMs: number): readonly OwnerEffect[] {
    return this.#isReplaced ? [] : this.#asked(this.#copying.advance(nowMs));
  }

  handle(input: OwnerInput, nowMs: number): readonly OwnerEffect[] {
    switch (input.type) {
      case "epoch":
        this.#learn({ epoch: input.epoch, generations: new Map() }, nowMs);
        return [];
      case "request":
        return this.#answer(input, nowMs);
      case "answer":
        return this.#asked(this.#answered(input.from, input.answer, nowMs));
    }
  }

  #answer(
    { from, request }: Extract<OwnerInput, { readonly type: "request" }>,
    nowMs: number,
  ): readonly OwnerEffect[] {
    const { call, view } = request;
    this.#learnFrom(from, view, nowMs);
    if (this.#isReplaced) return [];
    if (this.#knowledge.isNewerThan(view)) {
      const answer: Answer = { type: "outdated", call, view: this.#knowledge.whole() };
      return [{ type: "answer", to: from, answer }];
    }
    // The sender is not a member, and may or may not be right that this store has been replaced.
    if ((view.generations.get(this.#self) ?? 0) > this.#generation) return [];
    if (!this.#passesFence(request)) return [];
    return [{ type: "answer", to: from, answer: this.#execute(from, request) }];
  }

  #passesFence(request: Request): boolean {
    if (request.type === "search" || request.type === "copy") return true;
    if (request.term === undefined) return true;
    const partition = partitionOf(request.type === "read" ? request.key : request.entry[0]);
    this.raiseTerm(partition, request.term);
    return request.term === this.termOf(partition);
  }

  #execute(sender: NodeId, request: Request): Answer {
    const { call } = request;
    switch (request.type) {
      case "write":
        this.#take(request.entry);
        return { type: "written", call, inSync: this.isInSync(partitionOf(request.entry[0])) };
      case "read": {
        const record = this.#store.get(request.key);
        const inSync = this.#copying.isWhole(partitionOf(request.key));
        return { type: "found", call, record, inSync };
      }
      case "search": {
        const partitions = this.#knowledge.alikeTo(request.partition);
        const inSync = partitions.every((partition) => this.#copying.isWhole(partition));
        return { type: "searched", call, ...this.#tagged(request, partitions), inSync };
      }
      case "copy":
        return {
          type: "copied",
          call,
          ...this.#page(sender, request),
          terms: new Map(this.#terms.all),
          inSync: this.#copying.givesAll,
          view: this.#knowledge.whole(),
        };
    }
  }

  /**
   * The client searches all groups of partitions at once, so each returns only its share of a page.
   */
  #tagged(
    { tag, after }: Extract<Request, { readonly type: "search" }>,
    partitions: readonly number[],
  ): FoundEntries {
    const most = Math.ceil((page.entries * partitions.length) / partitionCount);
    const entries: Entry[] = [];
    for (const [key, record] of this.#store.tagged(tag, new Set(partitions), after)) {
      entries.push([key, { ...record, value: record.value && nothing }]);
      if (entries.length >= most) return { entries, isWhole: false };
    }
    return { entries, isWhole: true };
  }

  #answered(from: NodeId, answer: Answer, nowMs: number): readonly CopyRequest[] {
    if ("view" in answer) this.#learnFrom(from, answer.view, nowMs);
    if (this.#isReplaced) return [];
    if (answer.type === "outdated") return this.#copying.advance(nowMs);
    if (answer.type !== "copied") return [];
    for (const [partition, term] of answer.terms) {
      // The term of a candidate that has lost must not depose a primary at the next repair.
      if (!this.isInSync(partition)) this.raiseTerm(partition, term);
    }
    for (const entry of answer.entries) {
      // This pod may have lost the partition meanwhile, and would then never delete the record.
      if (this.#keeps(partitionOf(entry[0]))) this.#take(entry);
    }
    this.#copying.copied(from, answer, nowMs);
    if (answer.next !== undefined) return [];
    if (this.#copying.hasHeardAll) this.#acceptedPod = this.#components.pod;
    this.#save();
    return [];
  }

  /** Stores a record, unless the same or a newer one is there. */
  #take(entry: Entry): void {
    const found = this.#store.get(entry[0]);
    if (found === undefined || compareRecords(entry[1], found) > 0) this.#store.put(entry, found);
  }

  #keeps(partition: number): boolean {
    return !this.#isReplaced && this.#copying.keeps(partition);
  }

  #learnFrom(from: NodeId, view: View, nowMs: number): void {
    const { epoch, generations } = view;
    const isFormerStore = (generations.get(from) ?? Infinity) < this.#knowledge.generationOf(from);
    const isMember = hasMember(epoch, from) && !isFormerStore;
    this.#learn(isMember ? view : { epoch, generations: new Map() }, nowMs);
  }

  #learn(view: View, nowMs: number): void {
    if (this.#isReplaced || view.epoch.number < this.epoch.number) return;
    this.#forgetIfJoining(this.epoch, view.epoch);
    if (this.#knowledge.learn(view)) this.#review(nowMs);
  }

  #forgetIfJoining(former: Epoch, epoch: Epoch): void {
    if (epoch.number <= former.number || !hasMember(epoch, this.#self)) return;
    const isJoining = epoch.members.every(({ nodeId }) => nodeId !== this.#self);
    if (isJoining) this.#knowledge.forgetAllBut(this.#self);
  }

  #review(nowMs: number): void {
    for (const partition of this.#copying.review(nowMs)) this.#left.add(partition);
    const highest = this.#knowledge.generationOf(this.#self);
    if (highest > this.#generation) this.#meetGeneration(highest, nowMs);
    this.#save();
  }

  /** Another store of this member has a higher generation. */
  #meetGeneration(other: number, nowMs: number): void {
    const { pod, newGeneration } = this.#components;
    this.#isReplaced = this.#acceptedPod === pod;
    if (this.#isReplaced) {
      for (let partition = 0; partition < partitionCount; partition += 1) this.#left.add(partition);
    } else {
      this.#generation = other + 1 + (newGeneration % generationSpread);
      const generations = new Map([[this.#self, this.#generation]]);
      this.#knowledge.learn({ epoch: this.epoch, generations });
    }
    this.#copying.startOver(nowMs);
  }

  #save(): void {
    this.#components.state.save({
      generation: this.#generation,
      view: this.#knowledge.whole(),
      inSync: this.#copying.wholePartitions,
      acceptedPod: this.#acceptedPod,
    });
  }

  #asked(requests: readonly CopyRequest[]): readonly OwnerEffect[] {
    return requests.map(({ to, call, from }) => {
      const view = this.#knowledge.whole();
      const request = { type: "copy", call, from, sums: this.#sumsFrom(from, to), view } as const;
      return { type: "ask", to, request };
    });
  }

  /** The digests of as many partitions as fit into a page, and of at least one. */
  #sumsFrom({ partition: first }: Place, source: NodeId): Sums {
    const endsAfterMs = this.#store.forgottenBeforeMs;
    const sums: (Uint8Array | undefined)[] = [];
    const room = new PageRoom();
    for (let partition = first; partition < partitionCount && !room.hasEnough; partition += 1) {
      const { now } = this.#knowledge.ownersOf(partition);
      const isWanted = this.#copying.wants(partition) && now.includes(source);
      const entries = isWanted ? room.taking(this.#store.list({ partition })) : undefined;
      sums.push(entries === undefined ? unwanted : sumsOf(entries, endsAfterMs));
    }
    return { bytes: joinSums(sums), endsAfterMs };
  }

  /** The next page of the records that both pods own and the sender lacks. */
  #page(
    sender: NodeId,
    { from, sums }: Extract<Request, { readonly type: "copy" }>,
  ): Pick<Extract<Answer, { readonly type: "copied" }>, "entries" | "next"> {
    const entries: Entry[] = [];
    const room = new PageRoom();
    const told = sums.bytes.length / sumBytes;
    const end = told === 0 ? partitionCount : Math.min(from.partition + told, partitionCount);
    for (let { partition } = from; partition < end; partition += 1) {
      if (room.hasEnough) return { entries, next: { partition } };
      const { now, next } = this.#knowledge.ownersOf(partition);
      if (!now.includes(this.#self) || !(now.includes(sender) || next.includes(sender))) continue;
      const mayLack = this.#lackingOf(partition, sums, partition - from.partition);
      if (mayLack === undefined) continue;
      const place = partition === from.partition ? from : { partition };
      for (const entry of this.#store.list(place)) {
        if (!mayLack(entry[0])) continue;
        room.take(entry);
        entries.push(entry);
        if (room.isFull) return { entries, next: { partition, after: entry[0] } };
      }
    }
    return { entries, next: end < partitionCount ? { partition: end } : undefined };
  }

  /** A filter for the keys that the sender may lack, or undefined if it lacks none. */
  #lackingOf(partition: number, { bytes, endsAfterMs }: Sums, index: number) {
    const theirs = bytes.subarray(sumBytes * index, sumBytes * (index + 1));
    if (isUnwanted(theirs)) return undefined;
    // If the sender's clock is ahead, its digests leave out live sessions, so everything is sent.
    const isAhead = endsAfterMs > this.#store.forgottenBeforeMs + toleratedMs;
    const own = isAhead ? undefined : sumsOf(this.#store.list({ partition }), endsAfterMs);
    return lackingBy(own, theirs);
  }
}
