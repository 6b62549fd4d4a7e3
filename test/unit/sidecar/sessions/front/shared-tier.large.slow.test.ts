/** Values that are larger than a slot, which has 256 bytes here. */
import { expect, test } from "vitest";
import { createMetrics } from "../../../../../runtime/index.ts";
import { collectTierMetrics } from "../../../../../sidecar/sessions/metrics.ts";
import { startRedisFronts } from "../api/redis/redis-connections.ts";
import { SharedSessionsRig } from "../shared-sessions-rig.ts";

const largest = "a".repeat(262_144);
/** With the id `ann` and 32 bytes more, it fills a slot. */
const largestCached = "c".repeat(221);

test("every read of a value that exceeds a slot goes to its primary, and is counted", async () => {
  const rig = await SharedSessionsRig.start();
  const metrics = createMetrics();
  collectTierMetrics(rig.tiersOf("web-1"), metrics);
  const sourcesOf = async (text: string): Promise<string[]> => {
    expect(await rig.write("web-0", "ann", text)).toBe("ok");
    const reads = [await rig.read("web-1", "ann"), await rig.read("web-1", "ann")];
    await metrics.expose();
    return reads.map((it) => it.replace(`${text} from `, ""));
  };
  expect(await sourcesOf(largestCached)).toEqual(["relief", "front"]);
  expect(await sourcesOf(`${largestCached}c`)).toEqual(["relief", "relief"]);
  expect(await sourcesOf(largest)).toEqual(["relief", "relief"]);
  expect(await rig.after(rig.sessionsOf("web-1").touch("ann"))).toMatchObject({ ok: true });
  expect(await sourcesOf("small again")).toEqual(["relief", "front"]);
  expect(rig.tiersOf("web-1").tiers()).toMatchObject([{ oversizedReads: 4 }]);
  expect(await metrics.expose()).toContain('spillway_tier_oversized_reads_total{tier="web"} 4\n');
});

test("a write of more than 256 KiB is refused, and changes nothing", async () => {
  const rig = await SharedSessionsRig.start();
  await rig.write("web-0", "ann", "a");
  expect(await rig.write("web-0", "ann", `${largest}a`)).toBe("SESSION_TOO_LARGE");
  expect(await rig.read("web-1", "ann")).toBe("a from relief");
});

test.for(["read", "touch"] as const)(
  "after a %s has found a large value, a stale read does not go back to a smaller one",
  async (call) => {
    const rig = await SharedSessionsRig.start(3, undefined, { maxStalenessMs: 3_600_000 });
    const ids = Array.from({ length: 30 }, (_, at) => `user-${at}`);
    for (const id of ids) await rig.write("web-1", id, "small");
    // A dead primary cannot invalidate its entries.
    await rig.kill("relief-0");
    for (const id of ids) {
      expect(await rig.write("web-0", id, "large".repeat(100))).toBe("ok");
      expect(await rig.after<unknown>(rig.sessionsOf("web-1")[call](id))).toMatchObject({
        ok: true,
      });
    }
    await rig.kill("relief-1");
    await rig.cluster.time.elapse(7_000);
    for (const id of ids) expect(await rig.read("web-1", id)).toBe("SESSIONS_AWAY");
  },
);

test("only 8 lists with values run at once, and the others follow", async () => {
  const rig = await SharedSessionsRig.start();
  await rig.write("web-0", "ann", "a", { tags: ["ann"] });
  const startedAtMs = rig.cluster.time.nowMs();
  const list = async (): Promise<number> => {
    const page = await rig.sessionsOf("web-1").list({ tag: "ann", limit: 9, withValues: true });
    expect(page).toMatchObject({ value: { sessions: [{ value: Buffer.from("a") }] } });
    return rig.cluster.time.nowMs() - startedAtMs;
  };
  const times = await rig.after(Promise.all(Array.from({ length: 9 }, list)));
  expect(times.at(-1)).toBeGreaterThan(Math.max(...times.slice(0, -1)));
});

test("Redis commands read, extend, rename and delete a value of 256 KiB", async () => {
  const { one, other } = await startRedisFronts();
  expect(await one.send("SET", "ann", largest)).toBe("+OK");
  expect(await other.send("SET", "ann", "small", "NX")).toBe("$-1");
  expect(await other.send("EXPIRE", "ann", 100)).toBe(":1");
  expect(await other.send("GET", "ann")).toBe(largest);
  expect(await other.send("GETEX", "ann", "PERSIST")).toBe(largest);
  expect(await other.send("EVAL", "return #redis.call('GET', KEYS[1])", 1, "ann")).toBe(":262144");
  expect(await other.send("RENAME", "ann", "bea")).toBe("+OK");
  expect(await one.send("GETDEL", "bea")).toBe(largest);
  expect(await one.send("EXISTS", "ann", "bea")).toBe(":0");
});

test("a Redis write of more than 256 KiB is refused, and changes no key", async () => {
  const { one } = await startRedisFronts();
  await one.send("MSET", "ann", "a", "bea", "b");
  await one.send("HSET", "cleo", "first", largest.slice(100));
  for (const request of [
    ["SET", "ann", `${largest}a`],
    ["MSET", "ann", "changed", "bea", `${largest}a`],
    ["HSET", "cleo", "second", "c".repeat(100)],
  ]) {
    expect(await one.send(...request)).toMatch(/^-ERR .* 262144 /);
  }
  expect(await one.send("MGET", "ann", "bea")).toBe("*2 a b");
  expect(await one.send("HEXISTS", "cleo", "second")).toBe(":0");
});

test("one Redis command reads at most 16 MiB, and still deletes 1,024 keys", async () => {
  const { one } = await startRedisFronts();
  await one.send("SET", "ann", largest);
  const times = (count: number) => Array.from({ length: count }, () => "ann");
  expect(await one.send("EXISTS", ...times(64))).toBe(":64");
  expect(await one.send("MGET", ...times(65))).toMatch(/^-ERR .* 16777216 /);
  expect(await one.send("DEL", "ann", ...times(1_023).map((it, at) => it + at))).toBe(":1");
});
