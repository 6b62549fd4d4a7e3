/** What a node reports about its session tiers. */
import type { ReliefStats } from "../protocol/relief-engine.ts";

/** Why the table of a tier is not as configured. */
export interface TierRefusal {
  /**
   * `VOLUME_TOO_SMALL`: the table does not fit. `RESTART_NEEDED`: it does not fit beside the
   * previous table, which stays in use. `REFUSED`: any other reason.
   */
  readonly code: "VOLUME_TOO_SMALL" | "RESTART_NEEDED" | "REFUSED";
  /** One clause, with the numbers and what to do. */
  readonly message: string;
}

/** The status of a configured session tier. */
export interface TierState {
  readonly name: string;
  /** Absent if the configuration is applied. */
  readonly refused?: TierRefusal;
  /** Sessions in the table. */
  readonly entries: number;
  /** The guaranteed capacity, in sessions. */
  readonly capacity: number;
  /** Reads that found a session, since the table was created. */
  readonly hits: number;
  /** Reads that found none. */
  readonly misses: number;
  /** Sessions that were evicted because the table was full. */
  readonly evictions: number;
  /** Only for a relief pod: the epoch in which it is fully in sync, if there is one. */
  readonly syncedEpoch?: number | undefined;
  /** Only for a front: too few relief pods have responded for longer than a failover takes. */
  readonly isUnavailable?: boolean;
  /** Only a relief pod has them. */
  readonly stats?: ReliefStats | undefined;
  /** Only for a relief pod: it found in the last hour that acknowledged writes may be lost. */
  readonly hasLostWrites?: boolean;
  /** Only for a relief pod: why it refuses what another release has stored. */
  readonly unknownFormat?: string | undefined;
  /** Only for a relief pod: its disk is too slow, or its store was damaged lately. A clause. */
  readonly diskProblem?: string | undefined;
  /** Only for a relief pod: it has refused calls in the last minute that waited too long. */
  readonly isOverloaded?: boolean;
  /** Only for a relief pod: the policy by which its external server may evict keys. */
  readonly evictionPolicy?: string | undefined;
  /** Only for a relief pod with a disk: the age of the oldest write that a power cut would undo. */
  readonly checkpointAgeMs?: number | undefined;
  /** Only for a relay: the channels of fronts that it forwards. */
  readonly forwardedChannels?: number;
}

/** A tier as one of its relief pods sees it. */
export interface ReliefView {
  readonly tier: string;
  /** The number of the tier's relief pods. */
  readonly members: number;
  /** Sessions and tombstones. Undefined if the store is closed, or on an external server. */
  readonly records: number | undefined;
  /** An estimate from the size of the records, and so 0 without any. */
  readonly capacity: number | undefined;
  /** Why the pod is not ready, as a clause. */
  readonly problem: string | undefined;
  /** It found in the last hour that acknowledged writes may be lost. */
  readonly hasLostWrites: boolean;
  /** Its disk is too slow, or its store was damaged lately. A clause. It may still be ready. */
  readonly diskProblem: string | undefined;
  /** It has refused calls in the last minute, because they waited too long. */
  readonly isOverloaded: boolean;
  /** The policy by which its external server may evict keys. It may still be ready. */
  readonly evictionPolicy: string | undefined;
}
