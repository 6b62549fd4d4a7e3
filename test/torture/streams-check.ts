/**
 * Judges the `streams` campaign by its programs' logs and by what the sidecars say afterwards.
 *
 * 1. An acknowledged add has one outcome. Its program got it once, unless the program was killed
 *    first. If a queue still has the job, it has the same outcome.
 * 2. That outcome is the result for this payload. No queue is lost.
 * 3. No payload has two job ids.
 */

/** An add that was acknowledged. Times are in ms since 1970. */
export interface AddedEntry {
  readonly type: "added";
  readonly payload: string;
  readonly id: string;
  readonly demand: string;
  readonly program: string;
  readonly socketPath: string;
  readonly sentAtMs: number;
  readonly addedAtMs: number;
}

/** A line of a program's log. `end` is a result, which begins with its payload, or else a code. */
export type LogEntry =
  | AddedEntry
  | { type: "outcome"; payload: string; id: string | undefined; end: string }
  | { type: "delivered"; payload: string; id: string; program?: string }
  | { type: "stepped"; payload: string; id: string; result: string }
  | { type: "finished"; program: string; socketPath: string };

/** What a campaign leaves behind. */
export interface History {
  readonly entries: readonly LogEntry[];
  readonly sidecarKills: readonly { readonly socketPath: string; readonly atMs: number }[];
  /** The `end` of each job that a queue still has, by id. */
  readonly retained: ReadonlyMap<string, string>;
  /** Asks a sidecar. @returns a result, a code, or the state of an unfinished job. */
  readonly endOf: (id: string) => Promise<string>;
}

/** The counts of one Demand. */
export interface DemandCounts {
  acknowledged: number;
  /** Made before a kill of their sidecar, and acknowledged after it. */
  repeated: number;
  /** Their program was killed before it had the outcome. */
  orphaned: number;
}

/** What the checker has found. */
export interface Findings {
  readonly counts: Map<string, DemandCounts>;
  readonly wrong: string[];
}

/** Checks the three rules at the head of this file. */
export async function checkHistory(history: History): Promise<Findings> {
  const findings: Findings = { counts: new Map(), wrong: [] };
  const { entries } = history;
  const survivors = new Set(entries.flatMap((it) => (it.type === "finished" ? it.program : [])));
  const ofJobs = entries.filter((it) => it.type !== "finished");
  for (const [payload, seen] of Map.groupBy(ofJobs, (it) => it.payload)) {
    const added = seen.find((it) => it.type === "added");
    const outcomes = seen.filter((it) => it.type === "outcome");
    const ends = outcomes.map(({ end }) => end);
    const faults = [doubling(seen)];
    if (ends.length > 1) faults.push(`has ${ends.length} outcomes`);
    if (outcomes.some(({ id }) => id === undefined)) faults.push(`was refused: ${ends[0]}`);
    if (added !== undefined) {
      if (ends.length === 0 && survivors.has(added.program)) faults.push("has no outcome");
      faults.push(await wrongOutcome(history, findings, added, ends[0]));
    }
    for (const fault of faults) if (fault !== undefined) findings.wrong.push(`${payload} ${fault}`);
  }
  return findings;
}

async function wrongOutcome(
  { sidecarKills, retained, endOf }: History,
  findings: Findings,
  added: AddedEntry,
  reported: string | undefined,
): Promise<string | undefined> {
  const { demand, payload, id, socketPath, sentAtMs, addedAtMs } = added;
  const counts = findings.counts.get(demand) ?? {
    acknowledged: 0,
    repeated: 0,
    orphaned: 0,
  };
  findings.counts.set(demand, counts);
  const kill = sidecarKills.find((it) => it.socketPath === socketPath && it.atMs >= sentAtMs);
  const stored = reported === undefined ? await endOf(id) : (retained.get(id) ?? "QUEUE_LOST");
  const end = reported ?? stored;
  counts.acknowledged += 1;
  if (kill !== undefined && kill.atMs < addedAtMs) counts.repeated += 1;
  if (reported === undefined) counts.orphaned += 1;
  if (stored !== end) return `had the outcome ${end}, but ${id} now has ${stored}`;
  return end.startsWith(`${payload} `) ? undefined : `ended with ${end} as ${id}`;
}

function doubling(seen: readonly { readonly id: string | undefined }[]): string | undefined {
  const ids = [...new Set(seen.flatMap(({ id }) => id ?? []))];
  return ids.length < 2 ? undefined : `has the job ids ${ids.join(" and ")}`;
}
