/** A copy of a queue. */
export interface CopyStatus {
  /** Where it is. */
  readonly nodeId: string;
  /** Items that it has. */
  readonly items: number;
  /** It has every acknowledged change, and the items that the queue has taken over. */
  readonly isWhole: boolean;
}

/** What a queue would lose, so that somebody can report it when this process is gone. */
export interface QueueExposure {
  /** Unfinished items that would be lost with the pod: on no claim, and not handed over. */
  readonly unsavedItems: number;
  /** The items are in a file, so they outlive a restart of the sidecar. */
  readonly isOnDisk: boolean;
  /** Queues of other sidecars that this one took over, the latest last: `NODE_ID/INCARNATION`. */
  readonly takenOver: readonly string[];
}

/** One queue. */
export interface DemandStatus extends Partial<QueueExposure> {
  readonly name: string;
  readonly counts: {
    readonly ready: number;
    readonly leased: number;
    readonly delayed: number;
    readonly done: number;
    readonly dead: number;
    readonly cancelled: number;
    readonly expired: number;
  };
  /** Ready items that cannot be leased now: the queue is paused, or their ordering key is busy. */
  readonly blockedItems: number;
  /** Age of the oldest ready item, ms; 0 when none is ready. */
  readonly oldestReadyMs: number;
  readonly queuedBytes: number;
  /** The greater of items and bytes, in thousandths of its bound. */
  readonly fillPermille: number;
  /** Node ids. */
  readonly connectedProviders: readonly string[];
  /** At another pod, which can go on with it. Absent: there is none. */
  readonly copy?: CopyStatus;
}

/** One capability. */
export interface CapabilityStatus {
  readonly name: string;
  /** Slots in use. */
  readonly running: number;
  readonly slots: number;
  /** Deliveries that may still come. */
  readonly credit: number;
  /** Verbs that demands have not confirmed. */
  readonly unsettled: number;
  /** Node ids of the queues joined. */
  readonly joinedNodes: readonly string[];
  /** How long nothing has been held, ms; 0 while something is. */
  readonly idleMs: number;
  /** Why the application gets nothing, one sentence; empty when it can. */
  readonly notDelivering: string;
  /** Pushes find no listener, no route, or an application that is not ready. */
  readonly hasObstacle: boolean;
}
