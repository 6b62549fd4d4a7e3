import { expect, test } from "vitest";
import { blankRecord } from "../../../../../sidecar/work/jobs/state-records.ts";
import { type Lane, pageLanes, type Row } from "../../../../../sidecar/work/window/index.ts";
import { Lanes } from "../../../../../sidecar/work/window/lanes.ts";

const maxBytes = 1_000_000;
const lane = (key: string, fromUs = 10): Lane => ({ priority: 4, key, fromUs });
const page = (prefix: string) => Array.from({ length: pageLanes }, (_, at) => `${prefix}${at}`);

function rows(key: string, count: number, bytes = 1): Row[] {
  const record = { ...blankRecord("", "ready"), request: new Uint8Array(bytes) };
  const row = { jobId: "", state: "ready", job: { record, ageMs: 0, sequence: 0 } } as const;
  return Array.from({ length: count }, (_, rowId) => ({
    ...row,
    ...lane(key, 20 + rowId),
    rowId,
    uniqueKey: undefined,
  }));
}

/** The lanes of priority 4 after a scan. `queue` is what the engine has. */
function scanned(keys: string[]) {
  const queue = { jobs: 0, lanes: 0, blocked: new Set<string>() };
  const lanes = new Lanes({
    isBlocked: (key) => queue.blocked.has(key),
    jobsOf: () => queue.jobs,
    lanesOf: () => queue.lanes,
    lacksBytes: () => false,
  });
  const scan = (found: string[]) =>
    lanes.scanned(
      { cursors: [{ priority: 4 }], maxLanes: pageLanes },
      { lanes: found.map((it) => lane(it)) },
    );
  const plan = (used = 0) => lanes.plan({ used, max: maxBytes });
  const counts = (used = 0) => Object.fromEntries(plan(used).map((it) => [it.key, it.count]));
  const cursor = () => lanes.planScan(0).cursors.find(({ priority }) => priority === 4);
  scan(keys);
  return { lanes, queue, scan, plan, counts, cursor };
}

test("the lanes of a priority share 1,000 jobs, and each is refilled at half", () => {
  const { queue, counts } = scanned(["a", "b"]);
  queue.jobs = 251;
  expect(counts()).toEqual({});
  queue.jobs = 250;
  expect(counts()).toEqual({ a: 250, b: 250 });
});

test.each([
  [10_000, 50],
  [2 * maxBytes, 1],
])("jobs of %i bytes get half the window, and at least one place", (bytes, count) => {
  const { lanes, scan, plan, counts } = scanned(["a"]);
  lanes.loaded(plan(), rows("a", 2, bytes));
  scan(["a"]);
  expect(counts()).toEqual({ a: count });
});

test("a merged job begins a lane only if that cannot have earlier rows", () => {
  const [few, shed, many] = [scanned(["a"]), scanned(["a"]), scanned(page("t"))];
  shed.lanes.clear();
  many.lanes.loaded(many.plan(), []);
  const planned = [few, shed, many].map(({ lanes, plan }) => {
    lanes.left(lane("z", 99));
    return plan().some(({ key }) => key === "z");
  });
  expect(planned).toEqual([true, false, false]);
});

test("a full window loads nothing for a priority that has a job to grant", () => {
  const { queue, counts } = scanned(["a"]);
  queue.lanes = 1;
  expect([counts(maxBytes - 1), counts(maxBytes)]).toEqual([{ a: 1_000 }, {}]);
});

test("a blocked key takes nothing from the others, and gets jobs only from spare room", () => {
  const { queue, counts } = scanned(["a", "b"]);
  queue.blocked.add("a");
  expect([counts(), counts(maxBytes / 2)]).toEqual([{ a: 500, b: 1_000 }, { b: 1_000 }]);
});

test("a lane goes on from its last row or its first cut one, the longest waiting first", () => {
  const { lanes, plan } = scanned(["full", "ended", "cut", "blocked"]);
  const cut = rows("cut", 2).map((it) => ({ ...it, job: undefined }));
  const blocked = cut.map((it): Row => ({ ...it, key: "blocked", state: "blocked" }));
  lanes.loaded(plan(), [...rows("full", 250), ...rows("ended", 249), ...cut, ...blocked]);
  expect(plan()).toMatchObject([lane("cut", 20), lane("full", 269)]);
});

test("a lane keeps its turn across scans", () => {
  const { lanes, scan, plan } = scanned(["a", "b"]);
  lanes.loaded(plan(), rows("a", 1));
  scan(["a", "b"]);
  expect(plan()).toMatchObject([lane("b"), lane("a")]);
});

test("a freed row is loaded without a scan, also if a load has just passed it", () => {
  const { lanes, plan } = scanned(["a"]);
  const running = plan();
  lanes.freed([lane("a", 5), lane("a", 7), lane("b", 8)]);
  lanes.loaded(running, rows("a", 1));
  expect(plan()).toMatchObject([lane("b", 8), lane("a", 5)]);
  lanes.clear();
  expect(plan()).toEqual([]);
});

test("many lanes get one share each in a round, and the next page waits for room", () => {
  const { lanes, queue, scan, plan, cursor } = scanned(page("a"));
  expect(cursor()).toBeUndefined();
  const wanted = plan();
  expect(lanes.wantsPage).toBe(false);
  lanes.loaded(
    wanted,
    page("a").flatMap((key) => rows(key, 2)),
  );
  lanes.freed([lane("of another page")]);
  expect([plan(), cursor()?.key, lanes.wantsPage]).toEqual([[], page("a").at(-1), true]);
  queue.lanes = pageLanes;
  expect([cursor(), lanes.wantsPage]).toEqual([undefined, false]);
  scan(["a"]);
  lanes.loaded(plan(), rows("a", 1));
  expect([cursor(), lanes.wantsPage]).toEqual([{ priority: 4 }, false]);
});

test("a round takes in one page of lanes that are newer than it, so rising keys end it", () => {
  const { lanes, plan, cursor } = scanned([]);
  const untilUsAfter = (fromUs: number, first = {}) => {
    const found = page("a").map((key, at) => ({ ...lane(key, fromUs), ...(at === 0 && first) }));
    lanes.scanned({ cursors: [{ priority: 4 }], maxLanes: pageLanes }, { lanes: found });
    plan();
    return cursor()?.untilUs;
  };
  expect(untilUsAfter(10, { roundUs: 20 })).toBeUndefined();
  expect(untilUsAfter(10)).toBeUndefined();
  expect(untilUsAfter(30)).toBe(20);
  expect(untilUsAfter(30, { roundUs: 40 })).toBeUndefined();
});

test("free lanes of the last page take the places of blocked keys", () => {
  const { lanes, queue, scan, plan, counts } = scanned(page("a"));
  lanes.loaded(
    plan(),
    ["a1", "a2", "a3"].flatMap((key) => rows(key, 2)),
  );
  queue.blocked.add("b0").add("a1");
  scan(page("b"));
  expect(Object.keys(counts())).toEqual([...page("b").slice(1), "a2"]);
  expect(lanes.wantsPage).toBe(false);
});

/** A database with one ready row of each key, and the scans of its primary, one each 100 ms. */
function beside(held: string[]) {
  const { lanes, queue, plan } = scanned([]);
  const keys = [...held].sort();
  for (const key of held) queue.blocked.add(key);
  let nowMs = 0;
  /** @returns how many lanes it has visited. */
  const scan = (news: string[] = []): number => {
    const planned = lanes.planScan((nowMs += 100));
    const cursor = planned.cursors.find(({ priority }) => priority === 4);
    const all = keys.map((key, at) => ({ ...lane(key), ...(at === 0 && { roundUs: 20 }) }));
    const from = keys.findIndex((it) => it > (cursor?.key ?? ""));
    const found = cursor ? [...all.slice(Math.max(0, from)), ...all].slice(0, pageLanes) : [];
    const named = [...news, ...(planned.news?.lanes.map(({ key }) => key) ?? [])];
    const mark = { rowId: 1, transaction: 1 };
    const result = {
      lanes: found,
      news: planned.news && { lanes: named.map((it) => lane(it)), mark },
    };
    lanes.scanned({ ...planned, maxLanes: pageLanes }, result);
    plan();
    return found.length + named.length;
  };
  const visitsOfSecond = () => Array.from({ length: 10 }, () => scan()).reduce((a, b) => a + b);
  return { lanes, queue, plan, scan, visitsOfSecond };
}

test.each([4, 40])("%i pages of held lanes cost the scans one page a second", (pages) => {
  const { lanes, scan, visitsOfSecond } = beside(
    Array.from({ length: pages }, (_, at) => page(`${at}-`)).flat(),
  );
  scan();
  expect(lanes.wantsPage).toBe(true);
  for (let count = 0; count < 3 * pages; count++) scan();
  expect([lanes.wantsPage, visitsOfSecond()]).toEqual([false, pageLanes]);
});

test("a lane of the news is loaded until its end, and so is one that is free again", () => {
  const { lanes, queue, plan, scan } = beside([...page("a"), ...page("b")]);
  for (let count = 0; count < 8; count++) scan();
  scan(["new"]);
  lanes.loaded(plan(), rows("new", 1_000));
  queue.blocked.delete("b7");
  scan();
  expect(plan().map(({ key }) => key)).toEqual(["b7", "new"]);
});

test("news that come during a load of their lane are not lost", () => {
  const { lanes, plan, scan } = beside([...page("a"), ...page("b")]);
  for (let count = 0; count < 8; count++) scan();
  scan(["new"]);
  const running = plan();
  lanes.freed([lane("new", 30)]);
  lanes.loaded(running, rows("new", 1));
  expect(plan()).toMatchObject([lane("new")]);
});

test("the rounds go on when the free lanes find no places", () => {
  const { scan, visitsOfSecond } = beside([...page("a"), ...page("b")]);
  for (let count = 0; count < 8; count++) scan();
  scan([...page("new"), "one more"]);
  expect(visitsOfSecond()).toBeGreaterThan(2 * pageLanes);
});
