/**
 * Checks the promises of a replicated queue against what its programs saw. All times are Unix ms
 * of one machine. Each checker returns its violations as sentences.
 */

/** One add. It has a job id if it was acknowledged, and otherwise a code. */
export interface AddLine {
  readonly what: "add";
  readonly pod: string;
  readonly key: string;
  readonly atMs: number;
  readonly tookMs: number;
  /** No pod has sent this key earlier, not even one whose last lines were lost. */
  readonly notBeforeMs: number;
  readonly id?: string;
  readonly code?: string;
}

/** One lease, and a time during which it was certainly valid. */
export interface LeaseLine {
  readonly what: "lease";
  readonly id: string;
  /** The idempotency key, `schedule`, or empty if the job has none. */
  readonly key: string;
  /** Empty if the job has none. */
  readonly orderingKey: string;
  readonly fromMs: number;
  readonly validUntilMs: number;
  /** The worker did all the work. */
  readonly isWorked: boolean;
  /** Only for a run of the schedule, which has a time every minute. */
  readonly scheduledAt?: string;
}

export type HistoryLine = AddLine | LeaseLine;

export interface History {
  readonly adds: readonly AddLine[];
  readonly leases: readonly LeaseLine[];
}

const minuteMs = 60_000;

export function historyOf(lines: readonly HistoryLine[]): History {
  return {
    adds: lines.filter((it) => it.what === "add"),
    leases: lines.filter((it) => it.what === "lease").sort((a, b) => a.fromMs - b.fromMs),
  };
}

export function lostJobs({ adds, leases }: History): string[] {
  const worked = new Set(leases.filter(({ isWorked }) => isWorked).map(({ id }) => id));
  const lost = adds.filter(({ id }) => id !== undefined && !worked.has(id));
  return lost.map(({ key, pod }) => `${key} was acknowledged at ${pod}, and never done`);
}

/** Leases count too, because an add whose response was lost may have made a second job. */
export function keysWithTwoJobIds({ adds, leases }: History): string[] {
  const uses = [...adds, ...leases].filter(
    (it) => it.id !== undefined && !["", "schedule"].includes(it.key),
  );
  return [...Map.groupBy(uses, ({ key }) => key)].flatMap(([key, ofKey]) => {
    const ids = new Set(ofKey.map(({ id }) => id));
    return ids.size > 1 ? `${key} has the job ids ${[...ids].join(" and ")}` : [];
  });
}

/** Of an ordering key, a job that was acknowledged before another's add began goes first. */
export function jobsOutOfOrder({ adds, leases }: History): string[] {
  const addsByKey = Map.groupBy(adds, ({ key }) => key);
  const ordered = leases.filter(({ orderingKey }) => orderingKey !== "");
  return [...Map.groupBy(ordered, ({ orderingKey }) => orderingKey).values()].flatMap((group) => {
    // Of the jobs that have started so far, the one whose add began last.
    let latest = { key: "", notBeforeMs: -Infinity };
    return [...new Set(group.map(({ key }) => key))].flatMap((key) => {
      const ofKey = addsByKey.get(key) ?? [];
      const before = latest;
      const [first] = ofKey;
      if (first !== undefined && first.notBeforeMs > latest.notBeforeMs) latest = first;
      const isOvertaken = ofKey.some(
        (it) => it.id !== undefined && it.atMs + it.tookMs < before.notBeforeMs,
      );
      return isOvertaken ? `${before.key} ran before ${key}` : [];
    });
  });
}

/** The highest number of leases that were valid together. */
export function maxConcurrentLeases(leases: readonly LeaseLine[]): number {
  const steps = leases
    .flatMap(({ fromMs, validUntilMs }) => [
      { atMs: fromMs, change: 1 },
      { atMs: validUntilMs, change: -1 },
    ])
    // Within one millisecond the order is unknown, so an end counts before a start.
    .sort((a, b) => a.atMs - b.atMs || a.change - b.change);
  let valid = 0;
  let most = 0;
  for (const { change } of steps) {
    valid += change;
    most = Math.max(most, valid);
  }
  return most;
}

export function overlappingLeases({ leases }: History, maxRunning: number): string[] {
  const groups = Map.groupBy(leases, ({ orderingKey, id }) => orderingKey || id);
  const overlaps = [...groups].filter(([, group]) => maxConcurrentLeases(group) > 1);
  const most = maxConcurrentLeases(leases);
  return [
    ...overlaps.map(([key]) => `${key} had two valid leases at once`),
    ...(most > maxRunning ? [`${most} leases were valid at once, allowed are ${maxRunning}`] : []),
  ];
}

/**
 * Workers see a grant a little late. So a period may also have the grants that were on their way
 * when it began: at most one for each slot of a worker.
 */
export function excessGrants(
  { leases }: History,
  limit: { readonly perSecond: number; readonly burst: number; readonly slots: number },
): string[] {
  let excess = 0;
  let lastMs = 0;
  for (const { fromMs } of leases) {
    excess = Math.max(0, excess - ((fromMs - lastMs) * limit.perSecond) / 1_000) + 1;
    lastMs = fromMs;
    if (excess > limit.burst + limit.slots) return [`the rate limit was exceeded at ${fromMs}`];
  }
  return [];
}

/** An outage may skip times, but no time has two jobs, and the schedule goes on after it. */
export function scheduleViolations({ leases }: History, nowMs: number): string[] {
  const runs = leases.filter(({ scheduledAt }) => scheduledAt !== undefined);
  const byTime = Map.groupBy(runs, ({ scheduledAt = "" }) => Date.parse(scheduledAt));
  const doubled = [...byTime].filter(([, group]) => new Set(group.map(({ id }) => id)).size > 1);
  const lastMs = Math.max(0, ...byTime.keys());
  return [
    ...doubled.map(([timeMs]) => `the schedule has two jobs for ${timeMs}`),
    ...(nowMs - lastMs < minuteMs ? [] : [`the schedule stopped at ${lastMs}`]),
  ];
}
