/** Prints the expected and the observed effect of each injected fault. */

/** One fault. */
export interface FaultReport {
  readonly fault: string;
  readonly expected: string;
  readonly seen: string;
  /** From the end of the fault until everything was as it should be, ms. */
  readonly convergedMs: number;
  /** What that may take at most at real size, ms. */
  readonly boundMs: number;
}

const isReal = process.env["CAMPAIGN"] === "real";

/** Sizes of the campaign: small in CI, real by `CAMPAIGN=real`. */
export const campaign = isReal
  ? { demandCount: 1_000, capabilityCount: 1_000, killedMs: 30_000, stoppedMs: 120_000 }
  : { demandCount: 30, capabilityCount: 30, killedMs: 1_000, stoppedMs: 6_000 };

/**
 * Longest time to converge at real size, ms: twice what is seen on 2 cores that others use too, or
 * more. A thousand edits are made after a fault or during it. A Lease ends 15 s after its holder's
 * last word, and is asked for every 2 s.
 */
export const boundsMs = {
  apiServerKilled: 45_000,
  apiServerStopped: 60_000,
  compacted: 45_000,
  oneSeat: 120_000,
  secondWriter: 10_000,
  leaderKilled: 75_000,
  leaderEnded: 30_000,
  leaderStopped: 75_000,
  /** A status that was refused is tried again after a minute at most. */
  permissionMissing: 90_000,
} as const;

/**
 * Prints a fault's report. Only the real size is a benchmark, so only that has bounds.
 * @throws {Error} when it took longer than its bound.
 */
export function reportFault({ fault, expected, seen, convergedMs, boundMs }: FaultReport): void {
  const lines = [
    `fault: ${fault}`,
    `  expected: ${expected}`,
    `  seen: ${seen}`,
    `  converged in ${convergedMs} ms${isReal ? `, of ${boundMs} at most` : ""}`,
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
  if (isReal && convergedMs > boundMs) throw new Error(lines.join("\n"));
}
