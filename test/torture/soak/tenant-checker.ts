/**
 * The soak's checkers for tenants. They use the order of the journal, and never a duration.
 *
 * A job that was granted just before a pause or an erasure may start at any later time, so most
 * starts prove nothing. A *held* job is one that cannot have been granted before its tenant or
 * its Demand was paused: it was added after the pause was acknowledged, or was found still delayed
 * by then.
 */
import { isDeepStrictEqual } from "node:util";

/** `resuming` is written before its call, and all events of other calls after the response. */
export type TenantEvent =
  | { readonly event: "arrived" | "pausedDemand" | "resuming" | "gone" }
  | { readonly event: "flooded"; readonly isUrgent: boolean }
  | { readonly event: "filled"; readonly what: "dead" | "keys" }
  | { readonly event: "repeated"; readonly first: string; readonly second: string }
  | { readonly event: "held"; readonly job: string }
  | { readonly event: "started"; readonly job: string; readonly scheduledAtMs?: number }
  | { readonly event: "erased"; readonly atMs: number }
  | { readonly event: "listed"; readonly jobs: readonly string[] }
  | { readonly event: "settings"; readonly given: object; readonly found: object };

export type TenantEntry = TenantEvent & {
  readonly type: "tenant";
  readonly store: string;
  readonly tenant: string;
};

/** The events of one tenant, in the order of the journal. */
type Life = readonly TenantEvent[];

/** Each returns what breaks its promise. */
const violations: Readonly<Record<string, (life: Life) => string[]>> = {
  "a time of a schedule was doubled"(life) {
    const byTime = Map.groupBy(runsOf(life), (it) => it.scheduledAtMs);
    const jobs = [...byTime.values()].map((runs) => [...new Set(runs.map((it) => it.job))]);
    return jobs.filter((it) => it.length > 1).map((it) => it.join(" and "));
  },
  "a job was granted while its tenant was paused": (life) =>
    heldStarts(life, split(split(life, "resuming").before, "erased").before),
  "an erased job came back"(life) {
    const { after } = split(life, "erased");
    const erasedAtMs = life.find((it) => it.event === "erased")?.atMs ?? Infinity;
    return [
      ...after.flatMap((it) => (it.event === "listed" ? it.jobs : [])),
      ...heldStarts(life, after),
      ...runsOf(life).flatMap((it) => (it.scheduledAtMs > erasedAtMs ? it.job : [])),
    ];
  },
  "a repeated key made a second job": (life) =>
    life.flatMap((it) => (it.event === "repeated" && it.first !== it.second ? it.second : [])),
  "the settings of a tenant were lost": (life) =>
    life.flatMap((it) =>
      it.event === "settings" && !isDeepStrictEqual(it.given, it.found) ? JSON.stringify(it) : [],
    ),
};

/** Without each of these on each store, a checker would pass without having judged anything. */
const cases: Readonly<Record<string, (life: Life) => boolean>> = {
  flooded: (life) => life.some((it) => it.event === "flooded" && !it.isUrgent),
  "flooded urgently": (life) => life.some((it) => it.event === "flooded" && it.isUrgent),
  "filled the room for dead jobs": (life) =>
    life.some((it) => it.event === "filled" && it.what === "dead"),
  "filled the room for keys": (life) =>
    life.some((it) => it.event === "filled" && it.what === "keys"),
  "repeated a key": (life) => has(life, "repeated"),
  "read its settings": (life) => has(life, "settings"),
  "had a run of its schedule": (life) => runsOf(life).length > 0,
  "had a job held until it was resumed": (life) => wasHeld(life) && !has(life, "pausedDemand"),
  "had a job held until its Demand was resumed": (life) =>
    wasHeld(life) && has(life, "pausedDemand"),
  "was erased with a held job": (life) =>
    has(life, "held") && has(split(life, "erased").after, "listed"),
};

/** @param leastTenants so many must have come on each store. */
export function checkTenants(
  entries: readonly TenantEntry[],
  { stores, leastTenants }: { readonly stores: readonly string[]; readonly leastTenants: number },
  print: (line: string) => void,
): string[] {
  return stores.flatMap((store) => {
    const own = entries.filter((it) => it.store === store);
    const lives = [...Map.groupBy(own, (it) => it.tenant).values()];
    const wrong = Object.entries(violations).flatMap(([text, find]) =>
      summary(`${store}: ${text}`, lives.flatMap(find)),
    );
    print(`${store}: ${lives.length} tenants have come`);
    if (lives.length < leastTenants) wrong.push(`${store}: only ${lives.length} tenants have come`);
    for (const [text, isCase] of Object.entries(cases)) {
      const { length } = lives.filter(isCase);
      print(`${store}: ${length} times, a tenant ${text}`);
      if (length === 0) wrong.push(`${store}: no tenant ${text}`);
    }
    return wrong;
  });
}

/** @returns the tenants that have arrived and not gone. At the end, one of their calls hangs. */
export function stayingTenants(entries: readonly TenantEntry[]): string[] {
  const gone = new Set(entries.flatMap((it) => (it.event === "gone" ? it.tenant : [])));
  return entries.flatMap((it) => (it.event === "arrived" && !gone.has(it.tenant) ? it.tenant : []));
}

/** A Demand has a few rows of its own, such as its term. */
const maxOwnRows = 5;

/** @param rows the rows of a Demand in each table, after all its tenants have gone. */
export function grownTables(rows: ReadonlyMap<string, number>): string[] {
  return [...rows].flatMap(([table, count]) =>
    count > maxOwnRows ? `a table has grown with gone tenants: ${table} has ${count} rows` : [],
  );
}

/** Makes one line of many findings, so that they do not crowd out those of other kinds. */
export function summary(text: string, findings: readonly string[]): string[] {
  return findings.length === 0 ? [] : [`${text} (${findings.length} in all): ${findings[0]}`];
}

function has(life: Life, event: TenantEvent["event"]): boolean {
  return life.some((it) => it.event === event);
}

/** If the event has not happened, everything is before it. */
function split(life: Life, event: TenantEvent["event"]): { before: Life; after: Life } {
  const index = life.findIndex((it) => it.event === event);
  if (index < 0) return { before: life, after: [] };
  return { before: life.slice(0, index), after: life.slice(index + 1) };
}

/** A worker may write the start of a job before the producer writes that it is held. */
function heldStarts(life: Life, part: Life): string[] {
  const held = new Set(life.flatMap((it) => (it.event === "held" ? it.job : [])));
  return part.flatMap((it) => (it.event === "started" && held.has(it.job) ? it.job : []));
}

function wasHeld(life: Life): boolean {
  return heldStarts(life, split(life, "resuming").after).length > 0;
}

function runsOf(life: Life): { job: string; scheduledAtMs: number }[] {
  return life.flatMap((it) =>
    it.event === "started" && it.scheduledAtMs !== undefined
      ? { job: it.job, scheduledAtMs: it.scheduledAtMs }
      : [],
  );
}
