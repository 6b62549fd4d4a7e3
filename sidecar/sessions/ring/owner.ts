/**
 * An owner stores records, responds to reads and writes, and copies the records that it lacks.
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
 * **A restart with the old store** is like a pause. The owner's state is committed with its
 * records: its generation, its view, and the partitions in which it is in sync. It counts for these
 * again at once, unless it has missed an epoch. So a restart does not stop the tier while another
 * owner is dead. A store that may have lost a commit has no state, and is a new store.
 *
 * **A power cut** leaves the records and terms of a few seconds before (store/flushed-file.ts). The
 * owner keeps them, but is a new store. Until it is in sync again it *may lack writes* that it has
 * acknowledged, as an empty store does, and flags this in each page that others copy. Such a write
 * is lost only if its second owner has lost it too. Then the first of the two to catch up has
 * copied from the other while both had the flag, and reports a loss. So does an owner that is
 * alone.
 *
 * **The first start of a tier** reports nothing, although all owners have the flag. A partition
 * without a term has had no writes, so only a term that is older than this store counts. The other
 * owners may catch up first and elect a primary, but they must copy from this one before that.
 * Their requests name the partitions in which they have no term yet.
 *
 * **A higher generation of this pod's own member** has one of two causes.
 * - All other owners have accepted this pod before. Then it has been *replaced*. It deletes its
 *   records and takes no further part, also after a restart. If it came back with a new generation,
 *   it would evict its successor, and so lose a store at an uncontrolled moment.
 * - Otherwise this pod is the successor, and its clock is behind or its volume is an old one. It
 *   takes a generation above the other, and starts as a new store.
 *
 * **Former members** may remember a generation that all members have forgotten with their stores.
 * A new store whose clock is behind would take it for its successor's. So generations are not
 * learned from an older epoch, from a non-member, or from a store that has been replaced and still
 * runs. A pod that joins also forgets those of the others. This is safe because nobody copies from
 * a joining pod, and it learns them again from the majority from which it copies. An owner that has
 * merely missed an epoch must not forget: if two did, one could accept a replaced store again.
 *
 * **A clock that was set back.** After a reboot of all members, none of them knows that a pod which
 * still runs has been replaced, and that pod remembers their former generations. So a new store
 * takes a generation above the last one in its file, whatever the date. If all members have lost
 * their files too, only the date fences such a pod.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { stampMs } from "../../../runtime/pure/stamp.ts";
import { AntiEntropy, type AntiEntropyRequest } from "./anti-entropy.ts";
import { Membership, type View } from "./membership.ts";
import type { FoundEntries, RingRequest, RingResponse } from "./messages.ts";
import {
  compareRecords,
  type Cursor,
  type Entry,
  partitionCount,
  partitionOf,
  type RecordStore,
  type SessionRecord,
  type StateStore,
  type TermStore,
} from "../store/records/index.ts";
import { type Epoch, hasMember } from "./owners.ts";
import { PartitionMap, type PartitionSet, partitionSet } from "./partition-sets.ts";
import {
  isUnwanted,
  joinDigests,
  diffDigests,
  digestBytes,
  digestOf,
  type Digests,
  unwanted,
} from "./digests.ts";

/**
 * The state that an owner retains across restarts. It is stored with its field names, so a change
 * needs a new `formatVersion` in store/flushed-file.ts.
 */
export interface OwnerState {
  readonly generation: number;
  readonly view: View;
  /** The partitions in which it is in sync, in the epoch of `view`. */
  readonly inSync: readonly number[];
  /** The last pod that all other owners have accepted with this generation. */
  readonly acceptedPod: string | undefined;
  /** Whether it may lack writes that it has acknowledged. */
  readonly mayLackWrites: boolean;
}

/** The inputs of an owner. */
export type OwnerInput =
  /** From the operator or `spillway up`, which decide on epochs. */
  | { readonly type: "epoch"; readonly epoch: Epoch }
  | { readonly type: "request"; readonly from: NodeId; readonly request: RingRequest }
  | { readonly type: "response"; readonly from: NodeId; readonly response: RingResponse };

/** The effects of an owner. */
export type OwnerEffect =
  | { readonly type: "request"; readonly to: NodeId; readonly request: RingRequest }
  | { readonly type: "response"; readonly to: NodeId; readonly response: RingResponse };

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
  readonly state: StateStore<OwnerState>;
  /** As for `AntiEntropy`. Safety does not depend on it, so simulations vary it. */
  readonly staggerMs?: number | undefined;
}

/** The limits of a page: entries, and bytes of their values. */
const page = { entries: 1_000, bytes: 4 * 1_048_576 } as const;
/**
 * With this many entries, a page ends with its partition. A pod copies from several owners at once,
 * and calls and heartbeats wait while it works on their pages. In a change, all pods do that.
 */
const enoughEntries = { usual: 200, inChange: 50 } as const;
/** This part of `newGeneration` keeps two pods from choosing the same higher generation. */
const generationSpread = 2 ** 20;
const emptyValue = new Uint8Array(0);
/** Owners purge expired records at times that differ by less than this. */
const maxPurgeSkewMs = 5_000;

/** Tracks how full a page is. */
class PageBudget {
  readonly #enoughEntries: number;
  #entries = 0;
  #sizeBytes = 0;

  constructor({ next }: Epoch) {
    this.#enoughEntries = next === undefined ? enoughEntries.usual : enoughEntries.inChange;
  }

  add([, { value }]: Entry): void {
    this.#entries += 1;
    this.#sizeBytes += value?.length ?? 0;
  }

  /** Passes entries through, and adds each to the page. */
  *counting(entries: Iterable<Entry>): Iterable<Entry> {
    for (const entry of entries) {
      this.add(entry);
      yield entry;
    }
  }

  get hasEnough(): boolean {
    return this.isFull || this.#entries >= this.#enoughEntries;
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
  readonly #membership: Membership;
  readonly #antiEntropy: AntiEntropy;
  /** The partitions that this pod no longer owns, but of which it may still have records. */
  readonly #disowned = new Set<number>();
  #generation: number;
  #acceptedPod: string | undefined;
  #isReplaced = false;
  #mayLackWrites: boolean;
  /** The owners that may have lacked writes when this one, which did too, copied from them. */
  readonly #lackingSources = new Set<NodeId>();
  /** The partitions that may have had writes before this store began. */
  readonly #writtenBefore: Set<number>;
  /** The partitions in which each other owner had no term when it first copied from this one. */
  readonly #unwrittenAt = new Map<NodeId, PartitionSet>();
  #lossAtMs: number | undefined;
  /** The caches of `synced` and `terms`. */
  #synced: PartitionSet | undefined;
  #termSets: PartitionMap | undefined;

  constructor(components: OwnerComponents, nowMs: number) {
    const { self, epoch, store, terms } = components;
    const { saved, last, hasAllCommits } = components.state;
    this.#self = self;
    this.#store = store;
    this.#terms = terms;
    this.#components = components;
    this.#generation = saved?.generation ?? this.#firstGeneration();
    this.#acceptedPod = saved?.acceptedPod;
    this.#mayLackWrites = (hasAllCommits ? last : saved)?.mayLackWrites ?? true;
    this.#writtenBefore = new Set(terms.all.keys());
    this.#membership = new Membership(epoch);
    this.#membership.learn({ epoch, generations: new Map([[self, this.#generation]]) });
    if (saved !== undefined) {
      this.#membership.learn(saved.view);
      this.#forgetIfJoining(saved.view.epoch, epoch);
    }
    const synced = saved && { epochNumber: saved.view.epoch.number, partitions: saved.inSync };
    this.#antiEntropy = new AntiEntropy(self, this.#membership, synced, components.staggerMs);
    this.#review(nowMs);
    // The previous process may have stopped before it had deleted their records.
    for (let partition = 0; partition < partitionCount; partition += 1) {
      if (!this.#owns(partition)) this.#disowned.add(partition);
    }
  }

  /** Whether another pod has taken this one's place. Nothing may be sent in its name any more. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** When it found that acknowledged writes may be lost, if it has. */
  get lossAtMs(): number | undefined {
    return this.#lossAtMs;
  }

  /** Whether it is in sync in all partitions that it owns now or next. */
  get inSync(): boolean {
    return this.#antiEntropy.isDone;
  }

  /** For `afterSweep`: see "Purging" in anti-entropy.ts. */
  get repairedBeforeMs(): number {
    return this.#antiEntropy.repairedBeforeMs;
  }

  /** Whether it may still have records of partitions that it no longer owns. */
  get hasDisowned(): boolean {
    return this.#disowned.size > 0;
  }

  /**
   * Deletes some records of partitions that it no longer owns. Deleting all at once would take
   * seconds, on every pod at the same time. They do no harm meanwhile, because the newer of two
   * records wins.
   */
  purgeDisowned(count: number): void {
    let remaining = count;
    for (const partition of this.#disowned) {
      if (remaining <= 0) return;
      const found = this.#owns(partition) ? 0 : this.#store.drop(partition, remaining);
      if (found === 0) this.#disowned.delete(partition);
      remaining -= found;
    }
  }

  /** The newest epoch that it knows. */
  get epoch(): Epoch {
    return this.#membership.epoch;
  }

  /** The epoch and all generations, for a message to another owner. */
  get view(): View {
    return this.#membership.fullView();
  }

  /** Learns from the view of another pod. @returns false if that view is outdated. */
  observe(from: NodeId, view: View, nowMs: number): boolean {
    this.#learnFrom(from, view, nowMs);
    return !this.#membership.isNewerThan(view);
  }

  /** Whether it is an owner of the partition, now or next, and has caught up with the others. */
  isInSync(partition: number): boolean {
    return !this.#isReplaced && this.#antiEntropy.isInSync(partition);
  }

  /** The partitions for which `isInSync` holds. */
  get synced(): PartitionSet {
    if (this.#isReplaced) return 0n;
    return (this.#synced ??= partitionSet(this.#antiEntropy.syncedPartitions));
  }

  /** A snapshot of `termOf`, for the partitions that have a term. */
  get terms(): PartitionMap {
    return (this.#termSets ??= new PartitionMap(this.#terms.all));
  }

  /** The highest term of a partition that it has voted for or seen. 0: none. */
  termOf(partition: number): number {
    return this.#terms.all.get(partition) ?? 0;
  }

  /** From now on it rejects the reads and writes of lower terms (fencing). */
  raiseTerm(partition: number, term: number): void {
    if (term <= this.termOf(partition)) return;
    this.#terms.set(partition, term);
    this.#termSets = undefined;
  }

  nextDeadlineMs(): number {
    return this.#isReplaced ? Infinity : this.#antiEntropy.nextDeadlineMs();
  }

  advance(nowMs: number): readonly OwnerEffect[] {
    return this.#isReplaced ? [] : this.#toEffects(this.#dueRequests(nowMs));
  }

  handle(input: OwnerInput, nowMs: number): readonly OwnerEffect[] {
    switch (input.type) {
      case "epoch":
        this.#learn({ epoch: input.epoch, generations: new Map() }, nowMs);
        return [];
      case "request":
        return this.#onRequest(input, nowMs);
      case "response":
        return this.#toEffects(this.#onResponse(input.from, input.response, nowMs));
    }
  }

  #onRequest(
    { from, request }: Extract<OwnerInput, { readonly type: "request" }>,
    nowMs: number,
  ): readonly OwnerEffect[] {
    const { call, view } = request;
    this.#learnFrom(from, view, nowMs);
    if (this.#isReplaced) return [];
    if (this.#membership.isNewerThan(view)) {
      const response: RingResponse = { type: "outdated", call, view: this.#membership.fullView() };
      return [{ type: "response", to: from, response }];
    }
    // The sender is not a member, and may or may not be right that this store has been replaced.
    if ((view.generations.get(this.#self) ?? 0) > this.#generation) return [];
    if (!this.#passesFence(request)) return [];
    return [{ type: "response", to: from, response: this.#execute(from, request) }];
  }

  #passesFence(request: RingRequest): boolean {
    if (request.type === "search" || request.type === "copy") return true;
    if (request.term === undefined) return true;
    const partition = partitionOf(request.type === "read" ? request.key : request.entry[0]);
    this.raiseTerm(partition, request.term);
    return request.term === this.termOf(partition);
  }

  #execute(sender: NodeId, request: RingRequest): RingResponse {
    const { call } = request;
    switch (request.type) {
      case "write":
        this.#storeIfNewer(request.entry);
        return { type: "written", call, inSync: this.isInSync(partitionOf(request.entry[0])) };
      case "read": {
        const record = this.#store.get(request.key);
        const inSync = this.#antiEntropy.isInSync(partitionOf(request.key));
        return { type: "found", call, record, inSync };
      }
      case "search": {
        const partitions = this.#membership.groupOf(request.partition);
        const inSync = partitions.every((partition) => this.#antiEntropy.isInSync(partition));
        return { type: "searched", call, ...this.#tagged(request, partitions), inSync };
      }
      case "copy": {
        if (!this.#unwrittenAt.has(sender)) this.#unwrittenAt.set(sender, request.unwritten);
        const { entries, next } = this.#page(sender, request);
        return {
          type: "copied",
          call,
          entries,
          next,
          terms: this.#termsOfPage(request.from, next),
          inSync: this.#antiEntropy.isInSyncAsSource,
          mayLackWrites: this.#mayLackWrites,
          view: this.#membership.fullView(),
        };
      }
    }
  }

  /** No record may arrive before its term. The last page has all terms, as they are by then. */
  #termsOfPage(from: Cursor, next: Cursor | undefined): ReadonlyMap<number, number> {
    if (next === undefined) return new Map(this.#terms.all);
    const terms = new Map<number, number>();
    for (let { partition } = from; partition <= next.partition; partition += 1) {
      terms.set(partition, this.termOf(partition));
    }
    return terms;
  }

  /**
   * The client searches all groups of partitions at once, so each returns only its share of a page.
   */
  #tagged(
    { tag, after }: Extract<RingRequest, { readonly type: "search" }>,
    partitions: readonly number[],
  ): FoundEntries {
    const limit = Math.ceil((page.entries * partitions.length) / partitionCount);
    const entries: Entry[] = [];
    for (const [key, record] of this.#store.tagged(tag, new Set(partitions), after)) {
      entries.push([key, { ...record, value: record.value && emptyValue }]);
      if (entries.length >= limit) return { entries, isComplete: false };
    }
    return { entries, isComplete: true };
  }

  #onResponse(from: NodeId, response: RingResponse, nowMs: number): readonly AntiEntropyRequest[] {
    if ("view" in response) this.#learnFrom(from, response.view, nowMs);
    if (this.#isReplaced) return [];
    if (response.type === "outdated") return this.#dueRequests(nowMs);
    if (response.type !== "copied") return [];
    for (const [partition, term] of response.terms) {
      // The term of a candidate that has lost must not depose a primary at the next repair.
      if (term === 0 || this.isInSync(partition)) continue;
      this.raiseTerm(partition, term);
      if (this.#mayPredateStore(from, partition)) this.#writtenBefore.add(partition);
    }
    for (const entry of response.entries) {
      // This pod may have lost the partition meanwhile, and would then never delete the record.
      if (this.#owns(partitionOf(entry[0]))) this.#storeCopy(from, entry);
    }
    if (this.#mayLackWrites && response.mayLackWrites) this.#lackingSources.add(from);
    this.#antiEntropy.copied(from, response, nowMs);
    if (response.next !== undefined) return [];
    if (this.#antiEntropy.hasCopiedFromAll) this.#acceptedPod = this.#components.pod;
    this.#reviewLoss(nowMs);
    this.#save();
    return [];
  }

  /**
   * Whether a source's term may be older than this store. A source that does not own the partition
   * has only copied the term from its owners, and so does not count.
   */
  #mayPredateStore(source: NodeId, partition: number): boolean {
    const unwritten = this.#unwrittenAt.get(source) ?? 0n;
    if ((unwritten & partitionSet([partition])) !== 0n) return false;
    return this.#membership.ownersOf(partition).current.includes(source);
  }

  /** An owner that owns nothing may only have an old epoch, so it has not caught up. */
  #reviewLoss(nowMs: number): void {
    if (!this.#mayLackWrites) return;
    const isLost = (partition: number): boolean => {
      const { current } = this.#membership.ownersOf(partition);
      const isShared = current.length === 1 || current.some((it) => this.#lackingSources.has(it));
      return isShared && current.includes(this.#self);
    };
    if (this.#lossAtMs === undefined && [...this.#writtenBefore].some(isLost)) {
      this.#lossAtMs = nowMs;
    }
    this.#mayLackWrites = !this.inSync || !hasMember(this.epoch, this.#self);
  }

  /** Stores a record, unless the same or a newer one is there. @returns the one that was there. */
  #storeIfNewer(entry: Entry): SessionRecord | undefined {
    const found = this.#store.get(entry[0]);
    if (found === undefined || compareRecords(entry[1], found) > 0) this.#store.put(entry, found);
    return found;
  }

  #storeCopy(source: NodeId, entry: Entry): void {
    const [, copy] = entry;
    const own = this.#storeIfNewer(entry);
    if ((copy.isPersistent ?? own?.isPersistent ?? own?.hidesPersistent) !== true) return;
    const order = own === undefined ? 1 : compareRecords(copy, own);
    const { version } = own !== undefined && order < 0 ? own : copy;
    if (order !== 0) this.#antiEntropy.differed(source, stampMs(version));
  }

  #dueRequests(nowMs: number): readonly AntiEntropyRequest[] {
    return this.#antiEntropy.advance(nowMs, this.#store.purgedBeforeMs);
  }

  #owns(partition: number): boolean {
    return !this.#isReplaced && this.#antiEntropy.owns(partition);
  }

  #learnFrom(from: NodeId, view: View, nowMs: number): void {
    const { epoch, generations } = view;
    const isFormerStore = (generations.get(from) ?? Infinity) < this.#membership.generationOf(from);
    const isMember = hasMember(epoch, from) && !isFormerStore;
    this.#learn(isMember ? view : { epoch, generations: new Map() }, nowMs);
  }

  #learn(view: View, nowMs: number): void {
    if (this.#isReplaced || view.epoch.number < this.epoch.number) return;
    this.#forgetIfJoining(this.epoch, view.epoch);
    if (this.#membership.learn(view)) this.#review(nowMs);
  }

  #forgetIfJoining(former: Epoch, epoch: Epoch): void {
    if (epoch.number <= former.number || !hasMember(epoch, this.#self)) return;
    const isJoining = epoch.members.every(({ nodeId }) => nodeId !== this.#self);
    if (isJoining) this.#membership.forgetAllBut(this.#self);
  }

  #review(nowMs: number): void {
    for (const partition of this.#antiEntropy.review(nowMs)) this.#disowned.add(partition);
    const highest = this.#membership.generationOf(this.#self);
    if (highest > this.#generation) this.#onHigherGeneration(highest, nowMs);
    this.#reviewLoss(nowMs);
    this.#save();
  }

  /** Another store of this member has a higher generation. */
  #onHigherGeneration(other: number, nowMs: number): void {
    const { pod } = this.#components;
    this.#isReplaced = this.#acceptedPod === pod;
    if (this.#isReplaced) {
      for (let partition = 0; partition < partitionCount; partition += 1)
        this.#disowned.add(partition);
    } else {
      this.#generation = this.#generationAbove(other);
      const generations = new Map([[this.#self, this.#generation]]);
      this.#membership.learn({ epoch: this.epoch, generations });
    }
    this.#antiEntropy.startOver(nowMs);
  }

  /** The generation with which a new store begins. */
  #firstGeneration(): number {
    const { newGeneration, state } = this.#components;
    const former = state.last?.generation ?? 0;
    return newGeneration > former ? newGeneration : this.#generationAbove(former);
  }

  #generationAbove(other: number): number {
    return other + 1 + (this.#components.newGeneration % generationSpread);
  }

  #save(): void {
    this.#synced = undefined;
    this.#components.state.save({
      generation: this.#generation,
      view: this.#membership.fullView(),
      inSync: this.#antiEntropy.syncedPartitions,
      acceptedPod: this.#acceptedPod,
      mayLackWrites: this.#mayLackWrites,
    });
  }

  #toEffects(requests: readonly AntiEntropyRequest[]): readonly OwnerEffect[] {
    return requests.map(({ to, call, from, span }) => {
      const view = this.#membership.fullView();
      const request = {
        type: "copy",
        call,
        from,
        digests: this.#digestsFrom(from, span, to),
        unwritten: BigInt.asUintN(partitionCount, ~this.terms.where()),
        view,
      } as const;
      return { type: "request", to, request };
    });
  }

  /** The digests of as many partitions as fit into a page, and of at least one. */
  #digestsFrom({ partition: first }: Cursor, span: number, source: NodeId): Digests {
    const cutoffMs = this.#store.purgedBeforeMs;
    const digests: (Uint8Array | undefined)[] = [];
    const budget = new PageBudget(this.epoch);
    const end = Math.min(first + span, partitionCount);
    for (let partition = first; partition < end && !budget.hasEnough; partition += 1) {
      const { current } = this.#membership.ownersOf(partition);
      const isWanted = this.#antiEntropy.wants(partition) && current.includes(source);
      const entries = isWanted ? budget.counting(this.#store.list({ partition })) : undefined;
      digests.push(entries === undefined ? unwanted : digestOf(entries, cutoffMs));
    }
    return { bytes: joinDigests(digests), cutoffMs };
  }

  /** The next page of the records that both pods own and the sender lacks. */
  #page(
    sender: NodeId,
    { from, digests }: Extract<RingRequest, { readonly type: "copy" }>,
  ): Pick<Extract<RingResponse, { readonly type: "copied" }>, "entries" | "next"> {
    const entries: Entry[] = [];
    const budget = new PageBudget(this.epoch);
    const digestCount = digests.bytes.length / digestBytes;
    const end =
      digestCount === 0 ? partitionCount : Math.min(from.partition + digestCount, partitionCount);
    for (let { partition } = from; partition < end; partition += 1) {
      if (budget.hasEnough) return { entries, next: { partition } };
      const { current, next } = this.#membership.ownersOf(partition);
      if (!current.includes(this.#self) || !(current.includes(sender) || next.includes(sender)))
        continue;
      const mayLack = this.#lackingOf(partition, digests, partition - from.partition);
      if (mayLack === undefined) continue;
      const cursor = partition === from.partition ? from : { partition };
      for (const entry of this.#store.list(cursor)) {
        if (!mayLack(entry[0])) continue;
        budget.add(entry);
        entries.push(entry);
        if (budget.isFull) return { entries, next: { partition, after: entry[0] } };
      }
    }
    return { entries, next: end < partitionCount ? { partition: end } : undefined };
  }

  /** A filter for the keys that the sender may lack, or undefined if it lacks none. */
  #lackingOf(partition: number, { bytes, cutoffMs }: Digests, index: number) {
    const theirs = bytes.subarray(digestBytes * index, digestBytes * (index + 1));
    if (isUnwanted(theirs)) return undefined;
    // If the sender's clock is ahead, its digests leave out live sessions, so everything is sent.
    const isAhead = cutoffMs > this.#store.purgedBeforeMs + maxPurgeSkewMs;
    const lacksAll = isAhead || theirs.every((byte) => byte === 0);
    const own = lacksAll ? undefined : digestOf(this.#store.list({ partition }), cutoffMs);
    return diffDigests(own, theirs);
  }
}
