/** The results of the counts in sql/upkeep.sql. */
import type { DemandReport } from "../../reports/demand-report.ts";
import type { JobState } from "../core/job.ts";

/** `free` counts the ready rows whose key was not blocked. */
export type WaitingCounts = Readonly<Record<"ready" | "free" | "blocked" | "delayed", number>>;

export interface EndedCounts
  extends Readonly<Record<"done" | "dead" | "cancelled" | "expired", number>> {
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
