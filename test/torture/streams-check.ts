/**
 * Judges the `streams` campaign by its programs' logs and by what the sidecars say afterwards.
 *
 * 1. An acknowledged add has one outcome. Its program got it once, unless the program was killed
 *    first. If a queue still has the job, it has the same outcome.
 * 2. That outcome is the result for this payload. With `Memory` it may be `QUEUE_LOST`, if the
 *    producer's sidecar was killed after the add. `Disk` and `Replicated` lose nothing.
 * 3. No payload has two job ids. If a queue was lost before it could acknowledge an add, the repeat
 *    rightly makes a new job, so with `Memory` a lost id does not count.
 */

/** An add that was acknowledged. Times are in ms since 1970. */
export interface AddedEntry {
  readonly type: "added";
  readonly payload: string;
  readonly id: string;
  /** Named after its durability, in lower case. */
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
  | { type: "delivered"; payload: string; id: string }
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
  /** Reported as lost. Only `Memory` allows that. */
  lost: number;
}

/** What the checker has found. */
export interface Findings {
  readonly counts: Map<string, DemandCounts>;
  readonly wrong: string[];
}

const lost = "QUEUE_LOST";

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
    const faults = [await doubling(history, payload, seen)];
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
    lost: 0,
  };
  findings.counts.set(demand, counts);
  const kill = sidecarKills.find((it) => it.socketPath === socketPath && it.atMs >= sentAtMs);
  const mayBeLost = demand === "memory" && kill !== undefined;
  const stored = reported === undefined ? await endOf(id) : (retained.get(id) ?? lost);
  const end = reported ?? stored;
  counts.acknowledged += 1;
  if (kill !== undefined && kill.atMs < addedAtMs) counts.repeated += 1;
  if (reported === undefined) counts.orphaned += 1;
  if (end === lost) counts.lost += 1;
  if (stored !== end && !(stored === lost && mayBeLost)) {
    return `had the outcome ${end}, but ${id} now has ${stored}`;
  }
  const isRight = end === lost ? mayBeLost : end.startsWith(`${payload} `);
  return isRight ? undefined : `ended with ${end} as ${id}`;
}

async function doubling(
  { endOf }: History,
  payload: string,
  seen: readonly { readonly id: string | undefined }[],
): Promise<string | undefined> {
  const ids = [...new Set(seen.flatMap(({ id }) => id ?? []))];
  if (ids.length < 2) return undefined;
  const ends = await Promise.all(ids.map(endOf));
  const isDoubled = !payload.startsWith("memory/") || ends.filter((end) => end !== lost).length > 1;
  return isDoubled ? `has the job ids ${ids.join(" and ")}` : undefined;
}
