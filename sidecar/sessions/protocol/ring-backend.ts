/** The backend whose records are stored by the relief pods themselves, with quorum calls. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import { compareStamps } from "../../../runtime/pure/stamp.ts";
import {
  type CallOutcome,
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  mergeSearchResults,
  type Owner,
  type RingRequest,
} from "../ring/index.ts";
import {
  type Entry,
  partitionOf,
  type RecordStore,
  type SessionRecord,
} from "../store/records/index.ts";
import type {
  Backend,
  BackendClient,
  BackendInput,
  LoadRequest,
  OnSearched,
  StoreRequest,
} from "./backend.ts";
import type { Election } from "./election.ts";
import type { CallResult, SearchCall } from "./messages.ts";

/** The backpressure of the owners' disks (relief/disk-watch.ts). */
export interface Disks {
  /** Whether this pod should leave its partitions to the others. */
  readonly givesWay: boolean;
  /** Why an entry must not be written now. `isUrgent`: it serves a read or a revocation. */
  refusalOf(entry: Entry, isUrgent: boolean): "rejected" | "slow" | undefined;
}

/** The dependencies of the ring's backend. */
export interface RingBackendOptions {
  readonly self: NodeId;
  readonly owner: Pick<Owner, "view" | "termOf">;
  readonly election: Pick<Election, "termOf">;
  /** This pod's own store. */
  readonly store: RecordStore;
  readonly client: BackendClient;
  /** Whether this pod knows the time on which the others agree. @default it does */
  readonly knowsTime?: (() => boolean) | undefined;
  /**
   * Whether the owners of a key lack the space for a value that grows by `moreBytes`, which is
   * Infinity for a new record. @default they have space
   */
  readonly isFullFor?: ((key: string, moreBytes: number) => boolean) | undefined;
  /** @default they keep up */
  readonly disks?: Disks | undefined;
  readonly endTerms: (nowMs: number) => void;
  readonly send: (to: NodeId, request: RingRequest) => void;
}

/** Loads and stores records at a majority of their owners. */
export class RingBackend implements Backend {
  readonly #options: RingBackendOptions;
  readonly #coordinator: Coordinator;
  readonly #quorumCalls = new Map<number, (outcome: CallOutcome, nowMs: number) => void>();
  #lastQuorumCall = 0;

  constructor(options: RingBackendOptions) {
    this.#options = options;
    this.#coordinator = new Coordinator(options.owner.view, {
      self: options.self,
      termOf: (it) => options.election.termOf(it),
    });
  }

  load({ key, term }: LoadRequest, nowMs: number): void {
    const { store, client } = this.#options;
    const record = store.get(key);
    if (record?.term === term) {
      client.loaded(key, { record }, nowMs);
      return;
    }
    this.#callQuorum(
      (call) => ({ type: "read", call, key, term }),
      (outcome, atMs) => client.loaded(key, outcome.type === "found" ? outcome : undefined, atMs),
      nowMs,
    );
  }

  store({ entry, term, over }: StoreRequest, nowMs: number): void {
    const { owner, store, client, isFullFor, disks, endTerms } = this.#options;
    const [key, record] = entry;
    const moreBytes = growthOf(over, record);
    if (moreBytes > 0 && isFullFor?.(key, moreBytes) === true) {
      client.stored(key, "full", nowMs);
      return;
    }
    const isSameVersion = over !== undefined && compareStamps(over.version, record.version) === 0;
    const revokesSession = record.isRevoked === true && over?.value !== undefined;
    const refusal = disks?.refusalOf(entry, isSameVersion || revokesSession);
    if (refusal !== undefined) {
      if (disks?.givesWay === true) endTerms(nowMs);
      client.stored(key, refusal, nowMs);
      return;
    }
    const before = store.get(key);
    if (Math.max(owner.termOf(partitionOf(key)), before?.term ?? 0) > term) {
      client.stored(key, "unknown", nowMs);
      return;
    }
    // The other owners alone must not make a majority: reads are served from this pod's store.
    store.put(entry, before);
    this.#callQuorum(
      (call) => ({ type: "write", call, entry, term }),
      ({ type }, atMs) => client.stored(key, type === "written" ? "stored" : "unknown", atMs),
      nowMs,
    );
  }

  /** Asks a majority of each set of owners. The primary of each key then decides about it. */
  search({ tag, after }: SearchCall, onResult: OnSearched, nowMs: number): void {
    const { epoch, groups } = this.#coordinator;
    const outcomes: CallOutcome[] = [];
    const onOutcome = (outcome: CallOutcome, atMs: number): void => {
      if (outcomes.push(outcome) < groups.length) return;
      const found = outcomes.filter((it) => it.type === "searched");
      const { entries, isComplete } = mergeSearchResults(found);
      const keys = entries.map(([key]) => key);
      // In another epoch the partitions are grouped in another way.
      const result: CallResult =
        found.length === groups.length && this.#coordinator.epoch === epoch
          ? { type: "keys", keys, next: isComplete ? undefined : keys.at(-1) }
          : { type: "moved" };
      onResult(result, atMs);
    };
    for (const [partition = 0] of groups) {
      this.#callQuorum(
        (call) => ({ type: "search", call, tag, partition, after }),
        onOutcome,
        nowMs,
      );
    }
  }

  /**
   * Terms are stored and copied with the records, so the owners know all that matter.
   * A pod with a wrong clock would expire sessions early, so it does not lead.
   */
  termFloor(): number {
    const { knowsTime, disks } = this.#options;
    return knowsTime?.() === false || disks?.givesWay === true ? Infinity : 0;
  }

  handle(input: BackendInput, nowMs: number): void {
    if (input.type !== "view" && input.type !== "response") return;
    this.#carryOut(this.#coordinator.handle(input, nowMs), nowMs);
  }

  nextDeadlineMs(): number {
    return this.#coordinator.nextDeadlineMs();
  }

  advance(nowMs: number): void {
    this.#carryOut(this.#coordinator.advance(nowMs), nowMs);
  }

  #carryOut(effects: readonly CoordinatorEffect[], nowMs: number): void {
    for (const effect of effects) {
      if (effect.type === "request") this.#options.send(effect.to, effect.request);
      else {
        this.#quorumCalls.get(effect.call)?.(effect.outcome, nowMs);
        this.#quorumCalls.delete(effect.call);
      }
    }
  }

  #callQuorum(
    inputOf: (call: number) => CoordinatorInput,
    onOutcome: (outcome: CallOutcome, nowMs: number) => void,
    nowMs: number,
  ): void {
    this.#lastQuorumCall += 1;
    this.#quorumCalls.set(this.#lastQuorumCall, onOutcome);
    this.#carryOut(this.#coordinator.handle(inputOf(this.#lastQuorumCall), nowMs), nowMs);
  }
}

/** The size of one entry in a store's tag index. */
const indexedTagBytes = 64;

/** Infinity for a new session, and for the tombstone of an unknown id, which takes space too. */
function growthOf(before: SessionRecord | undefined, record: SessionRecord): number {
  const { value, tags = [] } = record;
  if (before === undefined) return Infinity;
  if (value === undefined) return 0;
  if (before.value === undefined) return Infinity;
  const newTags = tags.filter((tag) => before.tags?.includes(tag) !== true);
  return value.length - before.value.length + newTags.length * indexedTagBytes;
}
