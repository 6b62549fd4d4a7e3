/** The status of a queue's replica. */
export interface BackupStatus {
  /** The node that holds the replica. */
  readonly nodeId: string;
  /** The number of items in the replica. */
  readonly items: number;
  /** The replica has every acknowledged change, and the items that the queue has taken over. */
  readonly isComplete: boolean;
}

/**
 * What a queue would lose. It is reported ahead, so that a loss is known after the process is gone.
 */
export interface QueueExposure {
  /**
   * Unfinished items that would be lost with the pod: neither on a volume claim nor handed over.
   */
  readonly unsavedItems: number;
  /** The items are in a file, so they outlive a restart of the sidecar. */
  readonly isOnDisk: boolean;
  /**
   * The queues of other sidecars that this one took over, oldest first, as `NODE_ID/INCARNATION`.
   */
  readonly takenOver: readonly string[];
}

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
  /** The age of the oldest ready item, or 0 if there is none. */
  readonly oldestReadyMs: number;
  readonly queuedBytes: number;
  /** How full the queue is, by items or by bytes, whichever is closer to its limit. */
  readonly fillPermille: number;
  /** Node ids. */
  readonly connectedProviders: readonly string[];
  /** The replica at another pod, which can take over the queue. */
  readonly backup?: BackupStatus;
}

export interface CapabilityStatus {
  readonly name: string;
  /** Slots in use. */
  readonly running: number;
  readonly slots: number;
  /** How many more items the Demands may deliver. */
  readonly credit: number;
  /** Settlements that the Demands have not confirmed yet. */
  readonly unsettled: number;
  /** The node ids of the queues that the Capability has joined. */
  readonly joinedNodes: readonly string[];
  /** The time since the last lease ended, or 0 while one is held. */
  readonly idleMs: number;
  /** One sentence that says why the application gets no items. Empty if it can get them. */
  readonly notDelivering: string;
  /** Push delivery finds no listener, no route, or an application that is not ready. */
  readonly isNotReady: boolean;
}
