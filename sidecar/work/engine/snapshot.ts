/** What the engines show of themselves: plain values, made on demand, never kept by the engines. */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { ItemSnapshot, ItemState } from "./item.ts";
import type { ProgressAge } from "./progress.ts";

/** A connected provider as its demand sees it. */
export interface ProviderSnapshot {
  readonly nodeId: NodeId;
  readonly capability: string;
  readonly rttMs?: number;
  readonly leased: number;
  /** Deliveries it would take now. */
  readonly credit: number;
}

/** How far an application says that it is with one of a queue's items. */
export interface ItemProgress extends ProgressAge {
  readonly ticket: string;
  /** Since the application began. */
  readonly runningMs: number;
}

/** The last dead item of a queue. */
export interface LastDead {
  readonly ticket: string;
  /** Of its outcome: the application's own, or `ATTEMPTS_EXHAUSTED`. */
  readonly code: string;
  /** Since it died. */
  readonly ageMs: number;
}

/** Items by state. */
export type ItemCounts = { readonly [S in ItemState]: number };

/** What a DemandQueue counted since it began. */
export interface DemandTotals {
  readonly added: number;
  readonly refused: number;
  /** Those of them for which there was no room, in the queue or in the line before it. */
  readonly refusedFull: number;
  readonly granted: number;
  /** Attempts that failed, by the application, by time or by loss. */
  readonly failed: number;
  /** Leases that ended by time. */
  readonly lapsed: number;
  /** Items that were given up after their last attempt. */
  readonly dead: number;
  readonly staleVerbs: number;
  /** Results of lapsed leases that were still accepted. */
  readonly lateCompletes: number;
  /** Unfinished items of lost pods that went on here. */
  readonly rescued: number;
  readonly deadLettersDropped: number;
  readonly outcomesDropped: number;
  /** Links closed because of a message that broke the protocol. */
  readonly malformed: number;
}

/** A DemandQueue. */
export interface DemandSnapshot {
  readonly name: string;
  readonly counts: ItemCounts;
  /** Ready, delayed and leased items and the bytes of their requests. */
  readonly pendingItems: number;
  readonly pendingBytes: number;
  /** Ready items that cannot be leased now: the queue is paused, or their ordering key is busy. */
  readonly blockedItems: number;
  /** Adds that wait for room. */
  readonly waiters: number;
  /** How long the oldest ready item has been ready; 0 when none is. */
  readonly oldestReadyMs: number;
  readonly desiredProviders: number;
  readonly maxProviders: number;
  /** Providers missing to reach desired. */
  readonly deficit: number;
  readonly providers: readonly ProviderSnapshot[];
  /** Of the item that is worked on longest of those with a progress; undefined: none has one. */
  readonly progress: ItemProgress | undefined;
  /** Adds that were refused lately for want of room, in words; absent: none. */
  readonly lacksRoom?: string;
  /** The item that died last, if that was lately and it is still dead. */
  readonly lastDead?: LastDead;
  /** Dead items that were dropped lately for want of room, in words; absent: none. */
  readonly deadDropped?: string;
  /** The configuration no longer has the demand, and its items are dropped after this time. */
  readonly droppedInMs?: number;
  /** Items with an idempotency key or ordering key were added in the last 5 minutes. */
  readonly usesKeys?: boolean;
  readonly paused: boolean;
  readonly draining: boolean;
  readonly totals: DemandTotals;
}

/** A page of items. */
export interface ItemPage {
  readonly items: readonly ItemSnapshot[];
  /** Whether more items follow the last one. */
  readonly more: boolean;
}

/** An outcome of the queue's log. */
export interface OutcomeEntry {
  /** From 1, no gaps over the life of the queue (dropped ones leave gaps in what is kept). */
  readonly number: number;
  readonly item: ItemSnapshot;
}

/** How far a link of a capability is. */
export type CapabilityLinkState =
  | "joined"
  | "asking"
  | "waiting"
  | "full"
  | "incompatible"
  | "draining";

/** A demand of the capability's route. */
export interface CapabilityLinkSnapshot {
  readonly demand: string;
  readonly nodeId: NodeId;
  readonly state: CapabilityLinkState;
  readonly score?: number;
  readonly rttMs?: number;
  /** Leases held of it. */
  readonly leased: number;
  /** Deliveries that may still come. */
  readonly credit: number;
  /** Why it is not joined, one sentence. */
  readonly reason?: string;
}

/** A CapabilityPool. */
export interface CapabilitySnapshot {
  readonly name: string;
  /** Slots in use. */
  readonly running: number;
  /** Slots in all. */
  readonly slots: number;
  readonly demands: readonly CapabilityLinkSnapshot[];
  readonly waitingPulls: number;
  readonly presences: number;
  /** Verbs that the demands have not confirmed. */
  readonly unsettled: number;
  /** How long nothing has been held; 0 while something is. */
  readonly idleMs: number;
  readonly quiesced: boolean;
  readonly draining: boolean;
  /** Why the application gets nothing, one sentence; absent when it can. */
  readonly notDelivering?: string;
  /** Pushes find no listener, no route, or an application that is not ready. */
  readonly hasObstacle: boolean;
  /** Leases that ran out lately before a result came, in words; absent: none. */
  readonly lostLeases?: string;
  /** Results that were refused lately, in words; absent: none. */
  readonly refusedResults?: string;
}
