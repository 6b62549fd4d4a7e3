/** Checks the guarantees of unique keys in PostgreSQL, for the simulation and the torture test. */

export interface KeyedAdd {
  /** Its kind and its unique key. */
  readonly key: string;
  readonly keeps: boolean;
  readonly beganAtMs: number;
  /** It was committed between these times. The second is Infinity if that is not known. */
  commitFromMs: number;
  commitByMs: number;
  id?: string | undefined;
}

export interface KeyedRun {
  /** The add whose request it has. */
  readonly add: KeyedAdd;
  readonly id: string;
  readonly fromMs: number;
  /** Undefined unless the queue has accepted its settlement, which proves the lease. */
  validUntilMs?: number | undefined;
}

export interface KeyedHistory {
  readonly adds: readonly KeyedAdd[];
  /** They are in the order of their starts. */
  readonly runs: readonly KeyedRun[];
  /** The job that the id of an add leads to, and by when it had ended for the last time. */
  jobOf(id: string): { readonly endedByMs: number; readonly isCancelled: boolean };
}

/** @returns the name of the checker and a sentence for each promise that was broken. */
export function brokenKeyPromises(history: KeyedHistory): [checker: string, what: string][] {
  const broken: [string, string][] = [];
  const runsByKey = Map.groupBy(history.runs, ({ add }) => add.key);
  for (const add of history.adds) {
    if (add.id === undefined || add.commitByMs === Infinity) continue;
    const { endedByMs, isCancelled } = history.jobOf(add.id);
    const serves = (run: KeyedRun) => run.fromMs >= add.commitFromMs && !isBefore(run.add, add);
    if (add.keeps && endedByMs < add.commitFromMs) {
      broken.push(["keep", `${add.id} was merged into a job that had ended before its commit`]);
    } else if (!add.keeps && !isCancelled && runsByKey.get(add.key)?.some(serves) !== true) {
      broken.push(["newest-runs", `no job started with the request of ${add.id} or a newer one`]);
    }
  }
  for (const [key, runs] of runsByKey) {
    const valid = runs.filter(({ validUntilMs }) => validUntilMs !== undefined);
    for (const [index, run] of valid.entries()) {
      const last = valid[index - 1];
      if (last === undefined) continue;
      if (run.fromMs < (last.validUntilMs ?? 0)) {
        broken.push(["one-lease", `${run.id} and ${last.id} of ${key} had leases at once`]);
      } else if (isBefore(run.add, last.add)) {
        broken.push(["newest-last", `${run.id} started after a newer request of ${key}`]);
      }
    }
  }
  return broken;
}

function isBefore(one: KeyedAdd, other: KeyedAdd): boolean {
  return one.commitByMs < other.beganAtMs;
}
