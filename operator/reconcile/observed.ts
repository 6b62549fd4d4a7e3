/**
 * What a reconcile is shown of the world: plain values, made by the controller from its caches and
 * from what sidecars report.
 *
 * Every `nowMs` and `…AtMs` here is Unix time in ms of a clock that never goes back (the time of
 * start plus a monotonic clock): the operator's own, so that two of them may be compared.
 */
import type { QueueStart } from "./losses.ts";

/** A pod that a selector matches. */
export interface ObservedPod {
  readonly uid: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Its deletion has begun. */
  readonly deleted: boolean;
  /** It succeeded or failed: nothing in it runs again. */
  readonly ended: boolean;
  /** Nothing in it has run yet: it holds no work. */
  readonly pending: boolean;
  readonly createdAtMs: number;
  /** It carries the operator's mark to be removed first (`markPod`). */
  readonly removedFirst: boolean;
}

/** Items by state, as a queue reports them. */
export interface ItemCounts {
  readonly ready: number;
  readonly delayed: number;
  readonly leased: number;
  readonly done: number;
  readonly dead: number;
  readonly cancelled: number;
  readonly expired: number;
}

/** What a sidecar says of its queue of one Demand. */
export interface QueueReport {
  readonly items: ItemCounts;
  /** Ready items that cannot be leased now: the queue is paused, or their ordering key is busy. */
  readonly blockedItems: number;
  /** How long the oldest ready item is ready; absent when none is. */
  readonly oldestReadyMs?: number;
  /** Node ids of the connected providers. */
  readonly providers: readonly string[];
  /** Providers missing to desiredProviders. */
  readonly deficit: number;
  /** Another pod has a copy of it. */
  readonly hasCopy: boolean;
}

/** What a sidecar says of one Capability. */
export interface PoolReport {
  /** Queues joined. */
  readonly connections: number;
  /** Items that its application works on. */
  readonly running: number;
  /** Why its application takes no items, a clause; absent: it takes them. */
  readonly notTaking?: string;
}

/** A provider whose application takes no items. */
export interface StalledProvider {
  /** Its uid is the provider's node id. */
  readonly pod: ObservedPod;
  /** A clause. */
  readonly why: string;
}

/** What the Capabilities of a Demand's route offer. */
export interface Supply {
  readonly stalled: readonly StalledProvider[];
  /** The Capability that scales by this route; absent: none does. */
  readonly scaledBy?: {
    readonly name: string;
    /** It is Ready, for the reason `ScaledToZero`. */
    readonly atZero: boolean;
  };
}

/** What a sidecar says of the table of one SessionTier. */
export interface FrontReport {
  /** Sessions in it. */
  readonly entries: number;
  /** Sessions that it keeps at least. */
  readonly capacity: number;
  /** Reads that found a session, since the table was made. */
  readonly hits: number;
  readonly misses: number;
  /** Sessions that made room for others. */
  readonly evictions: number;
  /** Of who keeps sessions for others: the epoch in which it lacks nothing. 0: there is none. */
  readonly wholeEpoch: number;
}

/** What a sidecar took over of an object. */
export interface Acknowledged {
  /** metadata.generation. */
  readonly generation: number;
  /** Why this generation is not in force, a sentence; absent when it is. */
  readonly refusal?: string;
  /** What has to be done so that it can be; absent where no word says it. */
  readonly obstacle?: "VolumeTooSmall" | "RestartNeeded";
}

/** What a sidecar found of multicast. */
export interface MulticastSeen {
  /**
   * `off`: not switched on. `noInterface`: it has nothing to multicast on. Of the nodes that it
   * knows it hears `none`, those of its own machine and no others (`sameNode`), `some` or `all`.
   */
  readonly finding: "off" | "noInterface" | "none" | "sameNode" | "some" | "all";
  /** Nodes that it hears by multicast. */
  readonly heard: number;
  /** Nodes that it knows by any source and that had time to be heard, those heard included. */
  readonly known: number;
}

/** What a sidecar reported last, since this leader started. */
export interface SidecarReport<Part> {
  /** When its last message came. */
  readonly receivedAtMs: number;
  /** Its control stream is open. */
  readonly connected: boolean;
  /** It was asked to take nothing more, its credit is 0, and nothing in it is worked on. */
  readonly quiesced: boolean;
  /** What it found of multicast; absent while it can't tell. */
  readonly multicast?: MulticastSeen;
  /** What it took over of the object; absent when nothing yet. */
  readonly acknowledged?: Acknowledged;
  /** What it says of the object; absent when nothing yet. */
  readonly part?: Part;
}

/** A selected pod and what its sidecar says. */
export interface SelectedPod<Part> {
  readonly pod: ObservedPod;
  /** Absent: nothing was heard of it since this leader started. */
  readonly report?: SidecarReport<Part>;
  /**
   * Nothing was heard of it, and of the authorities that its sidecar was given the operator has
   * none any more: what replaces the pod, to be typed.
   */
  readonly restart?: string;
  /** Of a Demand: its queue in this start of the sidecar and in the one before. @default none */
  readonly starts?: readonly QueueStart[];
}

/** What became of a contract. */
export type ContractState =
  | { readonly ok: true }
  | {
      readonly ok: false;
      /** What was not found and what to do, a sentence. */
      readonly problem: string;
    };

/** What every reconcile is shown. */
export interface Observed<Part> {
  /** Every pod of the namespace that the selector matches. */
  readonly pods: readonly SelectedPod<Part>[];
  /** Undefined: it has none. */
  readonly contract: ContractState | undefined;
  /** Since when this process is the leader. */
  readonly leaderSinceMs: number;
  /** The annotation that stops the operator for this object is set. */
  readonly reconcilePaused: boolean;
}
