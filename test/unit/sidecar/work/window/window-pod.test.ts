/** The claims and the memory of a pod. test/sim/postgres.test.ts has several pods under faults. */
import { expect, test } from "vitest";
import { addCharges, chargeOf, noCharge } from "../../../../../sidecar/work/core/memory-charge.ts";
import { JobIdIssuer } from "../../../../../sidecar/work/core/job-id.ts";
import { blankRecord } from "../../../../../sidecar/work/jobs/state-records.ts";
import {
  type Statement,
  WindowPod,
  type WindowPodComponents,
} from "../../../../../sidecar/work/window/index.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";
import { queueOptions } from "../../../../support/engine-options.ts";
import type { Json } from "../../../../support/manifests.ts";
import { SeededRandom } from "../../../../support/seeded-random.ts";

const self = { nodeId: "web-0", incarnation: 1 };
const other = { nodeId: "web-1", incarnation: 1 };
const started = { rows: [], keyRows: [], states: [] };

function claimed(primary = self, remainingMs = 5_000) {
  const number = primary === self ? 7 : 8;
  return { term: { number, queueId: 1, primary, primarySince: number }, remainingMs };
}

function newPod(components: Partial<WindowPodComponents> = {}) {
  const pod = new WindowPod({
    self,
    random: { next: () => 0 },
    idIssuer: new JobIdIssuer(self, new Uint8Array(16), "mails"),
    options: () => queueOptions({}),
    others: () => ({ demands: 0, terms: 0 }),
    memory: () => undefined,
    createQueue: () => new DemandRig().queue,
    ...components,
  });
  const running = new Map<string, Statement>();
  const tick = (nowMs: number, ...inputs: Parameters<WindowPod["take"]>[0][]) => {
    pod.begin(nowMs);
    for (const input of inputs) pod.take(input, nowMs);
    const effects = pod.finish(nowMs);
    for (const it of effects)
      if (it.type === "statement") running.set(it.statement.name, it.statement);
    return effects;
  };
  /** Without a result, the statement has failed. */
  const end = (nowMs: number, name: Json, result?: Json) => {
    const statement: Json = running.get(name);
    running.delete(name);
    return tick(nowMs, { type: "statementEnded", name, statement, result });
  };
  return { pod, running, tick, end };
}

type Rig = ReturnType<typeof newPod>;

function primaryPod(components: Partial<WindowPodComponents> = {}) {
  const rig = newPod(components);
  rig.tick(1_000);
  rig.end(1_001, "claim", claimed());
  rig.end(1_002, "start", started);
  return rig;
}

/** Lets pods claim 60 terms that have long expired. @returns how many each has after 2 s. */
function spread(pods: readonly { fromMs: number; isStopping?: boolean }[]): number[] {
  const random = new SeededRandom(1);
  const owners = new Map<number, object>();
  const termsOf = (pod: object) => [...owners.values()].filter((it) => it === pod).length;
  const rigs = pods.flatMap((owner) =>
    Array.from({ length: 60 }, (_, demand) => {
      const rig = newPod({ random, others: () => ({ demands: 59, terms: termsOf(owner) }) });
      if (owner.isStopping === true) rig.tick(0, { type: "stopping" });
      return { ...rig, owner, demand };
    }),
  );
  for (let nowMs = 0; nowMs < 2_000; nowMs += 20) {
    for (const { owner, demand, running, tick, end } of rigs) {
      if (nowMs < owner.fromMs || owners.has(demand)) continue;
      tick(nowMs);
      const claim = running.get("claim");
      if (claim?.name !== "claim") continue;
      if (claim.mayTake) owners.set(demand, owner);
      else end(nowMs, "claim", claimed(other, -60_000));
    }
  }
  return pods.map(termsOf);
}

test("free terms spread over the pods, although one comes first", () => {
  expect(Math.min(...spread([{ fromMs: 0 }, { fromMs: 200 }]))).toBeGreaterThanOrEqual(15);
});

test("a pod that a rollout holds leaves a free term to the others for 5 s", () => {
  const { running, tick, end } = newPod({ isHeld: () => true });
  for (const nowMs of [0, 4_000, 5_100]) {
    tick(nowMs);
    expect(running.get("claim")).toMatchObject({ mayTake: nowMs > 5_000 });
    end(nowMs, "claim", claimed(other, -60_000));
  }
});

test("a pod takes all free terms within 2 s, and before one that is stopping", () => {
  expect(spread([{ fromMs: 0, isStopping: true }, { fromMs: 0 }])).toEqual([0, 60]);
});

test.each([
  [5_000, 1_000],
  [300, 511],
  [-900, 211],
])("if another pod's term has %i ms left, the next claim is at %i ms", (remainingMs, atMs) => {
  const { pod, tick, end } = newPod({ others: () => ({ demands: 4, terms: 4 }) });
  tick(0);
  end(10, "claim", claimed(other, remainingMs));
  expect([pod.phase, pod.nextDeadlineMs()]).toEqual(["forwarder", atMs]);
});

/** Fails a statement, and gives the pod the next term. */
function timeOut({ end }: Rig, nowMs: number, name: string): void {
  end(nowMs, name);
  const term = { ...claimed().term, number: nowMs, primarySince: nowMs };
  end(nowMs, "claim", { ...claimed(), term });
}

test("a start that times out reads fewer outcomes in the next term", () => {
  const rig = newPod();
  rig.tick(1_000);
  rig.end(1_001, "claim", claimed());
  timeOut(rig, 12_000, "start");
  expect(rig.running.get("start")).toMatchObject({ outcomes: { maxJobs: 500 } });
});

test("after a write has timed out, the window takes fewer rows", () => {
  const rig = primaryPod();
  fill(rig, new Uint8Array(1), 1_010);
  const [sequence = 0] = rig.pod.queue?.sequences() ?? [];
  rig.tick(1_020, { type: "cancel", call: 1, sequence });
  timeOut(rig, 12_000, "write");
  rig.end(12_000, "start", started);
  const lanes = [{ priority: 4, key: "", fromUs: 0 }];
  rig.end(12_001, "scan", { lanes, overdueRowIds: [], addRowIds: [] });
  expect(rig.running.get("load")).toMatchObject({ lanes: [{ count: 250 }] });
});

test("a load and a fetch that time out are smaller in the next term, and grow again", () => {
  const rig = primaryPod();
  const { running, end } = rig;
  const overdueRowIds = Array.from({ length: 500 }, (_, rowId) => rowId);
  const found = { lanes: [{ priority: 4, key: "", fromUs: 0 }], overdueRowIds, addRowIds: [] };
  end(1_003, "scan", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 1_000 }] });
  timeOut(rig, 12_000, "load");
  end(12_000, "start", started);
  expect(running.get("scan")).toMatchObject({ maxLanes: 125 });
  end(12_001, "scan", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 250 }], followers: 500 });
  end(12_002, "load", started);
  timeOut(rig, 23_000, "fetch");
  end(23_000, "start", started);
  end(23_001, "scan", found);
  expect(running.get("load")).toMatchObject({ lanes: [{ count: 500 }] });
  end(23_002, "load", started);
  expect(running.get("fetch")).toMatchObject({ rowIds: overdueRowIds.slice(0, 250) });
});

test("a scan that times out is repeated smaller", () => {
  const { running, tick, end } = primaryPod();
  end(11_002, "scan");
  tick(12_002);
  expect(running.get("scan")).toMatchObject({ maxLanes: 125 });
});

test("work resumes within 8 s of a pause, even if a dead pod's renewal has waited in it", () => {
  const others = () => ({ demands: 59, terms: 59 });
  const { pod, running, tick, end } = primaryPod({ others, random: { next: () => 0.999 } });
  tick(2_000);
  const pauseEndMs = 12_000;
  for (const name of ["scan", "claim"]) end(pauseEndMs, name);
  expect(pod.phase).toBe("forwarder");
  let nowMs = pauseEndMs;
  while (!running.has("start") && nowMs < 60_000) {
    nowMs = Math.max(nowMs + 1, pod.nextDeadlineMs());
    tick(nowMs);
    const claim = running.get("claim");
    const remainingMs = pauseEndMs + 5_000 - nowMs;
    const isTaken = claim?.name === "claim" && claim.mayTake && remainingMs < 0;
    const term = { ...claimed().term, number: 9, primarySince: 9 };
    end(nowMs, "claim", isTaken ? { ...claimed(), term } : claimed(other, remainingMs));
  }
  end(nowMs, "start", started);
  expect(running.has("scan")).toBe(true);
  expect(nowMs - pauseEndMs).toBeLessThan(7_000);
});

test("the wait for a free term restarts after an outage, so that terms spread then too", () => {
  const { running, tick, end } = newPod({ others: () => ({ demands: 4, terms: 4 }) });
  tick(0);
  end(10, "claim", claimed(other));
  tick(1_000);
  end(11_000, "claim");
  tick(12_000);
  expect(running.get("claim")).toMatchObject({ mayTake: false });
});

test("a pod claims at once when it loses its connection to the primary", () => {
  const { running, tick, end } = newPod();
  tick(0);
  end(10, "claim", claimed(other));
  tick(20, { type: "podDisconnected", nodeId: "web-2" });
  expect(running.has("claim")).toBe(false);
  tick(30, { type: "podDisconnected", nodeId: other.nodeId });
  expect(running.has("claim")).toBe(true);
});

test.each([
  ["is confirmed", claimed(), "primary"],
  ["fails", undefined, "forwarder"],
  ["finds another primary", claimed(other), "forwarder"],
])("a primary goes on only with its term: the renewal %s", (_what, result, phase) => {
  const { pod, running, tick, end } = primaryPod();
  tick(2_000);
  expect(running.get("claim")).toMatchObject({ term: 7 });
  end(2_001, "claim", result);
  expect(pod.phase).toBe(phase);
});

test("a slow statement stalls a primary, and a failed one ends its term and its pins", () => {
  const { pod, tick, end } = primaryPod();
  end(1_050, "scan");
  tick(1_100, { type: "pin", pin: 1, rowIds: [5] });
  expect([pod.isStalled(4_099), pod.isStalled(4_100)]).toEqual([false, true]);
  expect(end(4_100, "fetch")).toContainEqual({ type: "pinned", pin: 1, sequences: undefined });
  expect(pod.phase).toBe("forwarder");
});

test("a primary that drains resigns its term, and claims no other", () => {
  const { pod, running, tick, end } = primaryPod();
  tick(1_100, { type: "drain" });
  expect([running.get("resign"), pod.isDrained]).toEqual([{ name: "resign", term: 7 }, false]);
  end(1_101, "resign", {});
  expect([pod.isDrained, pod.nextDeadlineMs()]).toEqual([true, Infinity]);
});

test("a pod drops a hint while it knows no term, and then passes it on to the primary", () => {
  const { tick, end } = newPod();
  const sent = (nowMs: number) =>
    tick(nowMs, { type: "expect" }).filter(({ type }) => type === "sendToPod");
  expect(sent(0)).toEqual([]);
  end(10, "claim", claimed(other));
  expect(sent(20)).toMatchObject([{ to: other.nodeId, message: { kind: { case: "expect" } } }]);
});

test("a primary scans at a hint of its own pod, until it has loaded a row", () => {
  const rig = primaryPod();
  const { running, tick, end } = rig;
  end(1_003, "scan", { lanes: [], overdueRowIds: [], addRowIds: [] });
  tick(1_010, { type: "expect" });
  expect(running.has("scan")).toBe(true);
  fill(rig, new Uint8Array(1), 1_011);
  tick(1_090);
  expect(running.has("scan")).toBe(false);
});

const rowIdsFrom = (first: number, length: number) => Array.from({ length }, (_, at) => first + at);

function unmergedRow(rowId: number, uniqueKey = `key-${rowId}`, delayMs = 0) {
  const jobId = `id-${rowId}`;
  const blank = blankRecord(jobId, delayMs > 0 ? "delayed" : "ready");
  const record = { ...blank, run: 1, readyInMs: delayMs, options: { uniqueKey } };
  const job = { record, ageMs: 0, sequence: 0 };
  return { rowId, jobId, uniqueKey, job, state: "unmerged", priority: 4, key: "", fromUs: 7 };
}

/** Ends the fetch, as the database would if each of its adds had a unique key of its own. */
function fetchAdds({ running, end }: Rig, nowMs: number, { fitting = 100, delayMs = 0 } = {}) {
  const { addRowIds } = running.get("fetch") as Statement<"fetch">;
  const rows = addRowIds.map((rowId) => unmergedRow(rowId, undefined, delayMs));
  end(nowMs, "fetch", { rows, keyRows: rows.slice(0, fitting) });
}

function foundAdds(rig: Rig, nowMs: number, addRowIds: number[]): void {
  rig.end(nowMs, "scan", { lanes: [], overdueRowIds: [], addRowIds });
}

test("among many tenants, a page has all adds of a scan", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 500));
  const rows = rowIdsFrom(1, 100).map((it) => ({
    ...unmergedRow(it, undefined, 60_000),
    key: `tenant-${it}`,
  }));
  rig.end(1_004, "fetch", { rows, keyRows: rows });
  rig.end(1_005, "write", { freed: [] });
  expect(rig.running.get("fetch")).toMatchObject({ addRowIds: rowIdsFrom(101, 400) });
});

test("adds are merged in small pages, and a late scan does not bring a page back", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 500));
  expect(rig.running.get("fetch")).toMatchObject({ addRowIds: rowIdsFrom(1, 100) });
  expect(rig.running.has("scan")).toBe(false);
  rig.tick(1_004, { type: "expect" });
  fetchAdds(rig, 1_005);
  foundAdds(rig, 1_006, [900, ...rowIdsFrom(1, 499)]);
  rig.end(1_007, "write", { freed: [] });
  rig.end(1_008, "load", started);
  expect(rig.running.get("fetch")).toMatchObject({ addRowIds: [900, ...rowIdsFrom(101, 99)] });
});

test("the last page of a scan's adds lets the next scan begin", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 100));
  fetchAdds(rig, 1_004);
  expect(rig.running.has("scan")).toBe(true);
});

const hourMs = 3_600_000;

test("a last page of one add lets the next scan begin too", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 101));
  fetchAdds(rig, 1_004, { delayMs: hourMs });
  rig.end(1_005, "write", { freed: [] });
  expect(rig.running.has("scan")).toBe(false);
  fetchAdds(rig, 1_006, { delayMs: hourMs });
  expect(rig.running.has("scan")).toBe(true);
});

test("the adds of one key are merged without a wait for the poll", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 500));
  // A fetch reads further adds of its keys.
  const keyRows = rowIdsFrom(1, 500).map((rowId) => unmergedRow(rowId, "hot", hourMs));
  rig.end(1_004, "fetch", { rows: keyRows.slice(0, 100), keyRows });
  rig.end(1_005, "write", { freed: [] });
  expect(rig.running.has("scan")).toBe(true);
});

test("a scan that has found only the adds of the last fetch is repeated", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 100));
  fetchAdds(rig, 1_004, { delayMs: hourMs });
  foundAdds(rig, 1_005, rowIdsFrom(1, 100));
  rig.end(1_006, "write", { freed: [] });
  expect(rig.running.has("scan")).toBe(true);
  foundAdds(rig, 1_007, []);
  expect(rig.running.has("scan")).toBe(false);
});

test("adds for which a fetch had no room are not passed by the next page", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 500));
  fetchAdds(rig, 1_004, { fitting: 16, delayMs: hourMs });
  rig.end(1_005, "write", { freed: [] });
  if (rig.running.has("scan")) foundAdds(rig, 1_006, rowIdsFrom(17, 500));
  expect(rig.running.get("fetch")).toMatchObject({ addRowIds: rowIdsFrom(17, 100) });
});

test("a merged job is loaded without a scan, and written before the next page of adds", () => {
  const rig = primaryPod();
  foundAdds(rig, 1_003, rowIdsFrom(1, 500));
  fetchAdds(rig, 1_004);
  rig.end(1_005, "write", { freed: [] });
  expect(rig.running.get("load")).toMatchObject({ lanes: [{ priority: 4, key: "", fromUs: 7 }] });
  rig.tick(1_006, { type: "cancel", call: 1, sequence: 1 });
  rig.end(1_007, "load", started);
  expect([rig.running.has("write"), rig.running.has("fetch")]).toEqual([true, false]);
  rig.end(1_008, "write", { freed: [] });
  expect(rig.running.has("fetch")).toBe(true);
});

test("a redrive is written before an add of its unique key that comes in the same tick", () => {
  const rig = primaryPod();
  const first = unmergedRow(1, "k", hourMs);
  const outcome = { run: 1, kind: { case: "system", value: { code: 1, message: "" } } };
  const record = { ...first.job.record, state: "dead", outcome };
  const dead = { ...first, state: "dead", job: { ...first.job, record } };
  rig.tick(1_003, { type: "pin", pin: 1, rowIds: [1] });
  rig.end(1_004, "fetch", { rows: [dead], keyRows: [dead] });
  foundAdds(rig, 1_005, [2]);
  const rows = [unmergedRow(2, "k", hourMs)];
  const statement: Json = rig.running.get("fetch");
  rig.tick(1_006, { type: "redrive", call: 1, sequence: 1 }, {
    type: "statementEnded",
    name: "fetch",
    statement,
    result: { rows, keyRows: rows },
  } as Json);
  const write = rig.running.get("write") as Statement<"write">;
  expect(write.rows.map((it) => [it.rowId, it.isRedriven])).toEqual([
    [1, true],
    [2, false],
  ]);
});

const mebibyte = 1_048_576;
let lastId = 0;

/** Ends a scan, and then each load, as the database with an endless backlog would. */
function fill({ running, tick, end }: Rig, request: Uint8Array, nowMs: number): void {
  const lane = { priority: 4, key: "", fromUs: 0 };
  tick(nowMs);
  if (running.has("poll")) end(nowMs, "poll", {});
  end(nowMs, "scan", { lanes: [lane], overdueRowIds: [], addRowIds: [], hasMoreDue: false });
  for (let load = running.get("load"); load?.name === "load"; load = running.get("load")) {
    const fitting = Math.max(1, Math.floor(load.maxBytes / request.length));
    const rows = Array.from({ length: Math.min(fitting, load.lanes[0]?.count ?? 0) }, () => {
      const id = `id-${++lastId}`;
      const record = { ...blankRecord(id, "ready"), run: 1, priority: 4, request };
      return {
        ...lane,
        rowId: lastId,
        jobId: id,
        state: "ready",
        job: { record, ageMs: 0, sequence: 0 },
      };
    });
    end(nowMs, "load", { rows, keyRows: [] });
  }
}

test.each([
  ["totalBytes", 50_000, chargeOf(100 * mebibyte, 0)],
  ["heapBytes", 10, chargeOf(16 * mebibyte, 100 * mebibyte)],
] as const)("twenty windows stay within the pod's %s, and each has jobs", (part, bytes, limit) => {
  const rigs: Rig[] = [];
  const sumOf = (some: Rig[]) => some.reduce((sum, it) => addCharges(sum, it.pod.charge), noCharge);
  for (let at = 0; at < 20; at++) {
    const memory = () => ({ nodeId: self.nodeId, limit, others: sumOf(rigs.toSpliced(at, 1)) });
    rigs.push(primaryPod({ memory }));
  }
  for (const nowMs of [1_010, 1_200, 1_400]) {
    for (const rig of rigs) fill(rig, new Uint8Array(bytes), nowMs);
    expect(sumOf(rigs)[part]).toBeLessThan(limit[part]);
  }
  expect(Math.min(...rigs.map(({ pod }) => pod.queue?.openJobs ?? 0))).toBeGreaterThanOrEqual(10);
});

test("a window shrinks during a memory alarm, and grows again after it", () => {
  const rig = primaryPod();
  const sizes = [false, true, false].map((isShort, round) => {
    const nowMs = 1_010 + 200 * round;
    rig.tick(nowMs, { type: "memory", isShort, dropBytes: 0 });
    fill(rig, new Uint8Array(50_000), nowMs);
    return Math.ceil(rig.pod.charge.totalBytes / mebibyte);
  });
  expect(sizes).toEqual([17, 1, 18]);
});

test("the loads of twenty windows together read at most 32 MiB", () => {
  const { running, end } = primaryPod({ others: () => ({ demands: 19, terms: 19 }) });
  const lanes = [{ priority: 4, key: "", fromUs: 0 }];
  end(1_003, "scan", { lanes, overdueRowIds: [], addRowIds: [] });
  expect(running.get("load")).toMatchObject({ maxBytes: Math.floor((32 * mebibyte) / 20) });
});
