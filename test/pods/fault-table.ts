/** Defines the sizes of a fault campaign on pods, and prints a row of results for each fault. */
import type { UploadCounts } from "./uploads.ts";

const isReal = process.env["CAMPAIGN"] === "real";

const sharing = isReal
  ? { sessions: 100_000, awayMs: 60_000, fronts: 20, idleMs: 120_000 }
  : { sessions: 6_000, awayMs: 20_000, fronts: 4, idleMs: 24_000 };

/** Sizes: small in CI, real by `CAMPAIGN=real`. */
export const campaign = isReal
  ? { kills: 20, awayMs: 120_000, cutMs: 30_000, scaleIns: 50, sharing }
  : { kills: 3, awayMs: 20_000, cutMs: 20_000, scaleIns: 5, sharing };

/** One fault. */
export interface FaultRow extends UploadCounts {
  readonly fault: string;
  /** Pods and containers that it ended. */
  readonly kills: number;
  /** Thumbnails that workers made, as far as their logs were read before their pods were gone. */
  readonly made: number;
  /**
   * Thumbnails that workers made beyond the one for each upload: an attempt whose worker or queue
   * was gone before its result arrived was made again. Nobody gets two answers.
   */
  readonly doubled: number;
  /** From the end of the fault until everything was well again, ms. */
  readonly wellAfterMs: number;
}

const columns = [
  "kills",
  "sent",
  "answered",
  "retried",
  "lost",
  "made",
  "doubled",
  "slowestMs",
  "wellAfterMs",
] as const;

/** Collects rows and prints them. */
export class FaultTable {
  readonly #rows: FaultRow[] = [];

  add(row: FaultRow): void {
    this.#rows.push(row);
    process.stdout.write(`fault: ${JSON.stringify(row)}\n`);
  }

  /** The sums of all rows; of times the greatest. */
  get total(): FaultRow {
    const sum = (of: (row: FaultRow) => number): number =>
      this.#rows.reduce((total, row) => total + of(row), 0);
    return {
      fault: "all",
      kills: sum(({ kills }) => kills),
      sent: sum(({ sent }) => sent),
      answered: sum(({ answered }) => answered),
      retried: sum(({ retried }) => retried),
      lost: sum(({ lost }) => lost),
      breaks: this.#rows.flatMap(({ breaks }) => breaks),
      losses: this.#rows.flatMap(({ losses }) => losses),
      made: sum(({ made }) => made),
      doubled: sum(({ doubled }) => doubled),
      slowestMs: Math.max(0, ...this.#rows.map(({ slowestMs }) => slowestMs)),
      wellAfterMs: Math.max(0, ...this.#rows.map(({ wellAfterMs }) => wellAfterMs)),
    };
  }

  /** As a page has it. */
  toString(): string {
    const lines = [...this.#rows, this.total].map(
      (row) => `| ${[row.fault, ...columns.map((it) => String(row[it]))].join(" | ")} |`,
    );
    return [`| ${["fault", ...columns].join(" | ")} |`, `|---|${"---:|".repeat(columns.length)}`]
      .concat(lines)
      .join("\n");
  }
}
