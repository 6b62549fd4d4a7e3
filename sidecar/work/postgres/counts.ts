/** The results of the counts in sql/upkeep.sql. */
import type { DemandReport } from "../../reports/demand-report.ts";
import type { JobState } from "../core/job.ts";

export interface WaitingCounts extends Readonly<Record<"ready" | "blocked" | "delayed", number>> {
  /** The ready rows whose tenant was not restricted. */
  readonly free: number;
}

export interface WaitingRows extends WaitingCounts {
  /** The ready rows of the restricted tenants, and of those that have most. */
  readonly tenants: readonly (readonly [name: string, rows: number])[];
}

/** Rows that wait for an earlier job of their key, or for their merge, count as ready. */
export type TenantRows = Readonly<
  Partial<Record<"ready" | "running" | "delayed" | "dead" | "oldestReadySeconds", number>>
>;

export interface EndedCounts
  extends Readonly<Record<"done" | "dead" | "cancelled" | "expired" | "deadSchedules", number>> {
  readonly failures: readonly {
    readonly state: "dead" | "delayed";
    readonly code: string;
    readonly pattern: string | null;
    readonly count: number;
    readonly ageMs: number;
  }[];
}

export interface Counted<Counts> {
  readonly counts: Counts;
  /** When the count began. */
  readonly atMs: number;
  /** It includes the earlier counts of its statement, but not the wait for the connection. */
  readonly tookMs: number;
}

type CountedState = JobState | "blocked";

/** The rows in each state. A state without rows may be absent. */
export type RowCounts = Readonly<Partial<Record<CountedState, number>>>;

export interface LabelCounts {
  /** The name null stands for the kinds beyond the limit. */
  readonly kinds: readonly { name: string | null; state: CountedState; count: number }[];
  readonly stalledBatches: NonNullable<DemandReport["stalledBatches"]>;
}
