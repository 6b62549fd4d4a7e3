import { expect, test, vi } from "vitest";
import type { Operation } from "../../../../../../sidecar/sessions/protocol/operations.ts";
import {
  Keyspace,
  plainDelete,
  plainRead,
  ReadFailure,
} from "../../../../../../sidecar/sessions/api/redis/keyspace.ts";
import { FrontHost } from "../../../../../../sidecar/sessions/front/front-host.ts";
import { SharedSessionsRig } from "../../shared-sessions-rig.ts";
import { valueOf } from "../../tier-rig.ts";

const set = (text: string, ttlMs?: number): Operation => ({
  type: "set",
  value: Buffer.from(text),
  ttlMs,
});

function frontOf(rig: SharedSessionsRig, pod: string) {
  const { time } = rig.cluster;
  const tier = rig.tiersOf(pod).fronts.get("web")?.shared;
  if (tier === undefined) throw new Error(`${pod} is no front`);
  const keyspace = new Keyspace(tier, { timers: time, clock: time, onDropped: () => undefined });
  const keyOf = (name: string) => keyspace.keyOf(0, Buffer.from(name));
  const start = async (name: string, operation: Operation) => {
    const [outcome] = await keyspace.apply(keyOf(name), [operation]);
    return typeof outcome === "object" ? Buffer.from(outcome.value).toString() : outcome;
  };
  const apply = (name: string, operation: Operation) =>
    rig.cluster.after(start(name, operation), 11_000);
  return { tier, keyspace, keyOf, start, apply };
}

const idleMs = 20_000;
const absoluteMs = 101_000;

async function startFronts(maxStalenessMs = 0) {
  const rig = await SharedSessionsRig.start(1, undefined, {
    maxStalenessMs,
    redisTags: ["$.user"],
    ttl: { idleMs, absoluteMs },
  });
  return { rig, one: frontOf(rig, "web-0"), other: frontOf(rig, "web-1") };
}

test("a key lives for as long as another pod has extended it", async () => {
  const { rig, one, other } = await startFronts();
  await one.apply("k", set("a", 2_000));
  await other.apply("k", { type: "expire", ttlMs: 5_000 });
  await rig.cluster.time.elapse(3_000);
  expect(await one.apply("k", plainRead)).toBe("a");
  await rig.cluster.time.elapse(2_000);
  expect(await one.apply("k", plainRead)).toBeUndefined();
});

test("a shorter TTL takes effect in every pod's table", async () => {
  const { rig, one, other } = await startFronts();
  await one.apply("k", set("a", 60_000));
  await other.apply("k", plainRead);
  await other.apply("k", { type: "expire", ttlMs: 100 });
  await rig.cluster.time.elapse(101);
  expect([await one.apply("k", plainRead), await other.apply("k", plainRead)]).toEqual([
    undefined,
    undefined,
  ]);
});

test.for([
  { reads: "hits", paceMs: 500 },
  { reads: "misses", paceMs: idleMs - 200 },
])("$reads keep a key without a TTL until the absolute timeout", async ({ paceMs }) => {
  const { rig, one } = await startFronts();
  const { time } = rig.cluster;
  const endMs = time.nowMs() + absoluteMs;
  await one.apply("k", set("a"));
  const calls = vi.spyOn(FrontHost.prototype, "call");
  while (time.nowMs() + paceMs < endMs) {
    await time.elapse(paceMs);
    expect(await Promise.all([one.apply("k", plainRead), one.start("k", plainRead)])).toEqual([
      "a",
      "a",
    ]);
  }
  const touches = calls.mock.calls.filter(([{ type }]) => type === "touch");
  calls.mockRestore();
  expect(touches.length).toBeLessThanOrEqual(absoluteMs / (idleMs / 10));
  await time.elapse(paceMs + 500);
  expect(await one.apply("k", plainRead)).toBeUndefined();
});

test("a key without a TTL ends when it is not used", async () => {
  const { rig, one } = await startFronts();
  await one.apply("k", set("a"));
  await rig.cluster.time.elapse(idleMs + 1);
  expect(await one.apply("k", plainRead)).toBeUndefined();
});

test("a hit does not extend a key that another pod has given a TTL", async () => {
  const { rig, one, other } = await startFronts();
  await one.apply("k", set("a"));
  await other.apply("k", { type: "expire", ttlMs: idleMs + 1_000 });
  await one.apply("k", plainRead);
  await rig.cluster.time.elapse(idleMs / 2);
  // The front rests by now. Misses of other keys renew its leases.
  for (let key = 0; key < 20; key += 1) await one.apply(`other ${key}`, plainRead);
  expect(one.keyspace.readCached(one.keyOf("k"))).toBeDefined();
  await rig.cluster.time.elapse(idleMs / 2 + 1_001);
  expect(await one.apply("k", plainRead)).toBeUndefined();
});

test("a handle can be deleted, but neither read nor written", async () => {
  const { one } = await startFronts();
  await one.apply("k", set("a"));
  const handle = `handle:${valueOf(one.tier.handleOf("k"))}`;
  expect(await one.apply(handle, plainRead)).toBeUndefined();
  await expect(one.start(handle, set("b"))).rejects.toThrow("must not be a handle");
  expect(await one.apply(handle, plainDelete)).toBe(1);
  expect(await one.apply("k", plainRead)).toBeUndefined();
});

test.for([
  { what: "is changed", meanwhile: [set("b")], exists: true, after: [undefined, "b"] },
  { what: "is deleted", meanwhile: [plainDelete], exists: false, after: [undefined, undefined] },
  {
    what: "is created again",
    meanwhile: [plainDelete, set("b")],
    exists: false,
    after: ["b", undefined],
  },
])(
  "RENAME loses and revives nothing if its key $what meanwhile",
  async ({ meanwhile, exists, after }) => {
    const { rig, one, other } = await startFronts();
    await one.apply("old", set("a"));
    const change = one.tier.change.bind(one.tier);
    vi.spyOn(one.tier, "change")
      .mockImplementationOnce(change)
      .mockImplementationOnce(async (...args) => {
        for (const operation of meanwhile) await other.start("old", operation);
        return change(...args);
      });
    expect(await rig.after(one.keyspace.rename(one.keyOf("old"), one.keyOf("new")))).toBe(exists);
    expect([await other.apply("old", plainRead), await other.apply("new", plainRead)]).toEqual(
      after,
    );
  },
);

const ann = '{"user":"ann"}';

test("a RENAME that is sent twice at once keeps the new key", async () => {
  const { rig, one } = await startFronts();
  await one.apply("old", set("a"));
  const rename = () => one.keyspace.rename(one.keyOf("old"), one.keyOf("new"));
  expect(await rig.after(Promise.all([rename(), rename()]))).toEqual([true, false]);
  expect(await one.apply("new", plainRead)).toBe("a");
});

test("a RENAME to a barred key is refused, and keeps the old key", async () => {
  const { rig, one } = await startFronts();
  await one.apply("new", set(ann));
  await rig.after(one.tier.revoke({ tag: "ann" }));
  await one.apply("old", set(ann));
  const renamed = one.keyspace.rename(one.keyOf("old"), one.keyOf("new")).catch(String);
  expect(await rig.after(renamed)).toContain("barred");
  expect(await one.apply("old", plainRead)).toBe(ann);
});

test("a session does not escape a revocation by being renamed after it was listed", async () => {
  const { rig, one, other } = await startFronts();
  await one.apply("old", set(ann));
  const search = vi.spyOn(FrontHost.prototype, "call");
  search.mockImplementationOnce(async function (this: FrontHost, call) {
    search.mockRestore();
    const keys = await this.call(call);
    await other.keyspace.rename(other.keyOf("old"), other.keyOf("new"));
    return keys;
  });
  expect(valueOf(await rig.after(one.tier.revoke({ tag: "ann" }))).count).toBe(1);
  expect(await other.apply("new", plainRead)).toBeUndefined();
});

test.for([
  { database: 0, listed: 1, left: [0, 3] },
  { database: 1, listed: 1, left: [3, 0] },
  { database: undefined, listed: 2, left: [0, 0] },
])(
  "a tag in the database $database covers its live, deleted and blank keys",
  async ({ database, listed, left }) => {
    const { rig, one } = await startFronts();
    const histories = { live: [], deleted: [plainDelete], blank: [set("{}")] };
    const each = (db: number, operationsOf: (history: Operation[]) => Operation[]) => {
      const all = Object.entries(histories).map(([name, history]) =>
        one.keyspace.apply(one.keyspace.keyOf(db, Buffer.from(name)), operationsOf(history)),
      );
      return rig.after(Promise.all(all));
    };
    for (const db of [0, 1]) await each(db, (history) => [set(ann), ...history]);
    const list = one.tier.list({ tag: "ann", limit: 10, withValues: false }, database);
    expect(valueOf(await rig.after(list)).sessions).toHaveLength(listed);
    expect(valueOf(await rig.after(one.tier.revoke({ tag: "ann" }, database))).count).toBe(listed);
    for (const db of [0, 1]) {
      const saved = await each(db, () => [set(ann), plainRead]);
      const texts = saved.map(
        ([, it]) => typeof it === "object" && Buffer.from(it.value).toString(),
      );
      expect(texts.filter((it) => it === ann)).toHaveLength(left[db] ?? NaN);
    }
  },
);

test("a read outlasts an outage that is longer than one call", async () => {
  const { rig, one, other } = await startFronts();
  await other.apply("k", set("a"));
  const resume = vi.spyOn(one.tier, "change").mockResolvedValue({ type: "unavailable" });
  const read = one.start("k", plainRead);
  await rig.cluster.time.elapse(9_500);
  resume.mockRestore();
  expect(await rig.after(read)).toBe("a");
});

test("without relief pods a read fails after exactly 10 s, unless it may be stale", async () => {
  const { rig, one } = await startFronts(60_000);
  await one.apply("cached", set("a"));
  await rig.kill("relief-0");
  await rig.cluster.time.elapse(1_500);
  const startMs = rig.cluster.time.nowMs();
  const failed = one
    .start("k", plainRead)
    .catch((error: unknown) => [error, rig.cluster.time.nowMs() - startMs]);
  expect(await rig.cluster.after(failed, 11_000)).toEqual([
    expect.any(ReadFailure),
    expect.closeTo(10_000, -2),
  ]);
  expect(await one.apply("cached", plainRead)).toBe("a");
});

test("a change whose outcome is unknown is not sent again", async () => {
  const { one } = await startFronts();
  const change = vi.spyOn(one.tier, "change").mockResolvedValue({ type: "unknown" });
  await expect(one.start("k", set("a"))).rejects.toThrow(/^ERR .* may have been saved/);
  const refresh = { type: "expire", ttlMs: 1, returnsString: true } as const;
  await expect(one.start("k", refresh)).rejects.toThrow(ReadFailure);
  expect(change).toHaveBeenCalledTimes(2);
});

test("slow scripts that are ready at once let timers run between them", async () => {
  const { rig, one } = await startFronts();
  const { time } = rig.cluster;
  let spentMs = 0;
  const clock = { nowMs: () => time.nowMs() + spentMs };
  const keyspace = new Keyspace(one.tier, { timers: time, clock, onDropped: () => undefined });
  vi.spyOn(one.tier, "change").mockResolvedValue({ type: "ended", wasAlive: false });
  const order: string[] = [];
  const decide = () => {
    order.push("script");
    spentMs += 50;
    time.after(0, () => order.push("timer"));
    return { operations: [] };
  };
  await rig.after(Promise.all(["a", "b"].map((it) => keyspace.update(one.keyOf(it), decide))));
  expect(order.slice(0, 3)).toEqual(["script", "timer", "script"]);
});

test("GETEX returns its value while slow disks refuse the new TTL", async () => {
  const { one } = await startFronts();
  await one.apply("k", set("a"));
  vi.spyOn(one.tier, "change").mockResolvedValueOnce({ type: "refused", reason: "slow" });
  expect(await one.apply("k", { type: "expire", ttlMs: 1, returnsString: true })).toBe("a");
});
