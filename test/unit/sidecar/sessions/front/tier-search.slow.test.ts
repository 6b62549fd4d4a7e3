import { expect, onTestFinished, test, vi } from "vitest";
import { searchLimits } from "../../../../../sidecar/sessions/search/engine/index.ts";
import type { TierSearch } from "../../../../../sidecar/sessions/front/tier-search.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { SharedSessionsRig } from "../shared-sessions-rig.ts";
import { valueOf } from "../tier-rig.ts";

const wordsOf = (text: string) => text.split(" ").map((word) => Buffer.from(word));
const definition = wordsOf("ON JSON PREFIX 1 s: SCHEMA $.user AS user TAG $.n AS n NUMERIC");
const index = { database: 0, definition };
const numbers = Array.from({ length: 40 }, (_, at) => at);
const reliefs = ["relief-0", "relief-1", "relief-2"];

/** A tier with the index `all`, and the sessions `s:0` to `s:39`. */
async function start(reliefCount = 3) {
  const rig = await SharedSessionsRig.start(reliefCount, undefined, { redisTags: ["$.user"] });
  const searchOf = (pod: string) => rig.sessionsOf(pod).search as TierSearch;
  const write = async (n: number, fields = {}, options = {}) => {
    const json = JSON.stringify({ user: `u${n % 4}`, n, ...fields });
    expect(await rig.write("web-0", `s:${n}`, json, options)).toBe("ok");
  };
  for (const n of numbers) await write(n);
  valueOf(await rig.after(searchOf("web-0").indexes.create("all", index)));
  const run = (args: string, type: "search" | "aggregate" = "search") =>
    rig.cluster.after(searchOf("web-1").run(type, "all", wordsOf(args)), 11_000);
  /** NOCONTENT, because content is read through the primaries anyway. */
  const found = async (query: string): Promise<number[] | string> => {
    const result = await run(`${query} NOCONTENT SORTBY n LIMIT 0 100`);
    if (!result.ok) return result.refusal.code;
    const handles = numbers.map((n) => valueOf(rig.sessionsOf("web-0").handleOf(`s:${n}`)));
    expect(result.value.total).toBe(result.value.rows.length);
    return result.value.rows.map(({ handle }) => handles.indexOf(handle ?? ""));
  };
  return { rig, searchOf, write, run, found };
}

function lowerLimit(name: keyof typeof searchLimits, value: number): void {
  const before = { ...searchLimits };
  Object.assign(searchLimits, { [name]: value });
  onTestFinished(() => void Object.assign(searchLimits, before));
}

test.each([1, 3, 5])("%i relief pods find each session of the prefix once", async (count) => {
  const { rig, found, run } = await start(count);
  await rig.write("web-0", "other:1", '{"n":1}');
  await rig.write("web-0", "s:text", "n=1");
  expect(await found("*")).toEqual(numbers);
  expect(await found("@user:{u1}@n:[0,10]")).toEqual([1, 5, 9]);
  const page = valueOf(await run("* RETURN 1 n SORTBY n DESC LIMIT 1 2"));
  expect(page).toMatchObject({
    total: 40,
    rows: [{ values: [["n", 38]] }, { values: [["n", 37]] }],
  });
  const reducers = "REDUCE COUNT 0 AS c REDUCE AVG 1 @n AS a REDUCE MIN 1 @n AS m";
  const groups = await run(`* GROUPBY 1 @user ${reducers} SORTBY 2 @a DESC MAX 1`, "aggregate");
  const values = Object.entries({ user: "u3", c: 10, a: 21, m: 3 });
  expect(valueOf(groups)).toEqual({ total: 4, rows: [{ values }] });
});

test("sign-outs and changes that one owner has missed are not undone by its records", async () => {
  const { rig, write, found, run } = await start();
  const sessions = rig.sessionsOf("web-0");
  // It stays in sync and reachable for fronts, but hears nothing of the other owners.
  for (const other of reliefs.slice(1)) rig.cluster.network.halfOpen("relief-0", other);
  await rig.cluster.time.elapse(5_000);
  for (const n of numbers.slice(0, 10)) valueOf(await rig.after(sessions.delete(`s:${n}`)));
  for (const n of numbers.slice(10, 20))
    valueOf(await rig.after(sessions.revoke({ id: `s:${n}` })));
  for (const n of numbers.slice(20, 30)) await write(n, { user: "new" });
  const lists = vi.spyOn(RecordFile.prototype, "list");
  onTestFinished(() => lists.mockRestore());
  expect(await found("*")).toEqual(numbers.slice(20));
  expect(new Set(lists.mock.contexts).size, "the owners that have scanned").toBe(3);
  expect(await found("@user:{u1}")).toEqual([33, 37]);
  expect(await found("@user:{new}")).toEqual(numbers.slice(20, 30));
  const counted = valueOf(await run("* GROUPBY 0 REDUCE COUNT 0 AS c", "aggregate"));
  expect(counted.rows).toEqual([{ values: [["c", 20]] }]);
});

test("an expired session is neither returned nor counted", async () => {
  const { rig, write, found } = await start();
  await write(0, {}, { ttlMs: 1_000 });
  expect(await found("*")).toEqual(numbers);
  await rig.cluster.time.elapse(1_000);
  expect(await found("*")).toEqual(numbers.slice(1));
});

test("a search is complete without one owner, and fails without two", async () => {
  const { rig, found, searchOf } = await start();
  const fields = ["user", "n"].map((name) => ({ name, path: `$.${name}`, type: "numeric" }));
  // A declared index is known without the relief pods, so it is the scan that fails.
  const declared = { name: "all", database: 0, prefixes: [], fields: fields.slice(1) };
  searchOf("web-1").indexes.declare([declared] as never);
  rig.cluster.network.halfOpen("web-1", "relief-0");
  expect(await found("*")).toEqual(numbers);
  await rig.kill("relief-1");
  expect(await found("*")).toBe("SESSIONS_AWAY");
});

test("a search that begins in an old epoch ends in the new one", async () => {
  const { rig, found } = await start();
  const epoch = { number: 2, members: reliefs.map((nodeId) => ({ nodeId })) };
  for (const pod of reliefs) await rig.configurePod(pod, { epoch });
  rig.cluster.time.after(3_000, () => void rig.configurePod("web-1", { epoch }));
  expect(await found("*")).toEqual(numbers);
});

test.each([
  ["matches", 39, "* NOCONTENT LIMIT 0 1", "search"],
  ["matchBytes", 300, "* SORTBY n LIMIT 0 1", "search"],
  ["resultBytes", 300, "*", "search"],
  ["results", 39, "* GROUPBY 1 @n", "aggregate"],
] as const)(
  "a search beyond the limit of %s fails instead of returning a partial result",
  async (name, value, args, type) => {
    const { run } = await start();
    expect(await run(args, type)).toMatchObject({ ok: true });
    lowerLimit(name, value);
    expect(await run(args, type)).toMatchObject({ refusal: { code: "SEARCH_TOO_LARGE" } });
  },
);

test("a search that times out is an error, and the next one works", async () => {
  const { run, found } = await start();
  expect(await run("* TIMEOUT 1")).toMatchObject({ refusal: { code: "SEARCH_TOO_LARGE" } });
  expect(await found("*")).toEqual(numbers);
});

test("only 256 searches wait in a pod", async () => {
  const { rig, searchOf } = await start(1);
  const all = Array.from({ length: 257 }, () =>
    searchOf("web-1").run("search", "all", wordsOf("* NOCONTENT")),
  );
  const results = await rig.cluster.after(Promise.all(all), 11_000);
  expect(results.filter(({ ok }) => !ok)).toMatchObject([
    { refusal: { code: "TOO_MANY_WAITERS" } },
  ]);
});

test("indexes that two pods create at once are all kept, and outlive ttl.absolute", async () => {
  const { rig, searchOf, found } = await start(1);
  const creates = ["a", "b", "c", "a"].map((name, at) =>
    searchOf(`web-${at % 2}`).indexes.create(name, index),
  );
  const created = await rig.after(Promise.all(creates));
  expect(created.filter(({ ok }) => !ok)).toMatchObject([
    { refusal: { detail: "Index already exists" } },
  ]);
  const nextMonthMs = Date.now() + 30 * 86_400_000 - rig.cluster.time.nowMs();
  vi.mocked(Date.now).mockImplementation(() => Math.floor(nextMonthMs + rig.cluster.time.nowMs()));
  await rig.cluster.time.elapse(10_000);
  expect(await found("*")).toEqual([]);
  valueOf(await rig.after(searchOf("web-0").indexes.drop("b")));
  expect(valueOf(await rig.after(searchOf("web-1").indexes.names()))).toEqual(["a", "all", "c"]);
});
