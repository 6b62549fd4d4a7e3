/** The contract of a shared tier, whichever backend stores it. Real sidecars, used with the SDK. */
import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { SessionCacheManager } from "../../clients/typescript/index.ts";
import { eventually } from "../support/eventually.ts";
import {
  type RaceSetting,
  testBarredSignIns,
  testRevocationRaces,
} from "../conformance/revocation-races.ts";
import { Browser, type Routes, startExpress, startFastify } from "../conformance/session-apps.ts";
import { socketCall } from "../support/socket-client.ts";
import { TierProcesses } from "../support/tier-processes.ts";
import { idsOf, TierUsers } from "../nightly/sessions/tier-users.ts";
import type { Backend } from "./backends.ts";
import { raceThieves } from "./thieves.ts";

interface Running {
  readonly tier: TierProcesses;
  readonly users: TierUsers;
  readonly one: SessionCacheManager;
  readonly other: SessionCacheManager;
}

async function textAt(front: SessionCacheManager, id: string): Promise<string | undefined> {
  return (await front.get(id))?.toString();
}

/** Reads until the front has a cache entry. A new primary may recall the first ones. */
async function cacheAt(front: SessionCacheManager, id: string): Promise<void> {
  await eventually(async () => (await front.get(id)) && Buffer.isBuffer(front.getLocal(id)));
}

const promises: Record<string, (running: Running) => Promise<void>> = {
  "a write replaces the cache entry of another pod before it returns": async ({ one, other }) => {
    await one.set("ann", "first");
    await cacheAt(other, "ann");
    await one.set("ann", "second");
    expect(await textAt(other, "ann")).toBe("second");
    await cacheAt(other, "ann");
    await one.delete("ann");
    expect(await textAt(other, "ann")).toBeUndefined();
  },
  "a session shares its memory with no other, from a relief pod or from the cache": async ({
    one,
    other,
  }) => {
    await one.set("uma", "token of uma", { tags: ["uma"] });
    const fetched = await other.get("uma");
    await cacheAt(other, "uma");
    const [listed] = await other.list({ tag: "uma", values: true });
    const all = [fetched, await other.get("uma"), listed?.value];
    expect(all.map((it) => it?.buffer.byteLength)).toEqual([12, 12, 12]);
  },
  "a touch holds, however little it adds": async ({ one, other }) => {
    await one.set("tom", "1", { ttlMs: 600_000 });
    await cacheAt(one, "tom");
    const startMs = Date.now();
    await one.touch("tom", { ttlMs: 610_000 });
    const { ttlMs = 0 } = (await other.getEntry("tom")) ?? {};
    expect(ttlMs + 1.1 * (Date.now() - startMs)).toBeGreaterThanOrEqual(609_990);
  },
  "a value of 256 KiB replaces a cached one, and a larger write changes nothing": async (
    running,
  ) => {
    const { tier, one, other } = running;
    const first = "".padEnd(262_144, "first ");
    const second = "".padEnd(262_144, "second ");
    const byHttp = (method: string, body?: string) =>
      socketCall(tier.sidecarOf("web-1").socketPath, {
        method,
        body,
        path: "/v1/tiers/web/sessions/ivy",
      });
    await one.set("ivy", "small", { tags: ["ivy"] });
    await cacheAt(other, "ivy");
    await one.set("ivy", first);
    expect(await other.touch("ivy", { ttlMs: 60_000 })).toBe(true);
    expect([await textAt(other, "ivy"), (await byHttp("GET")).text]).toEqual([first, first]);
    expect((await byHttp("PUT", second)).status).toBe(204);
    expect((await byHttp("PUT", `${first}!`)).status).toBe(413);
    await expect(one.set("ivy", `${first}!`)).rejects.toMatchObject({ code: "SESSION_TOO_LARGE" });
    expect(await textAt(one, "ivy")).toBe(second);
    expect(await other.revoke({ tag: "ivy" })).toMatchObject({ count: 1 });
    expect(await textAt(one, "ivy")).toBeUndefined();
  },
  "of two conditional writes exactly one wins": async ({ one, other }) => {
    for (let round = 0; round < 20; round += 1) {
      const version = (await one.getEntry("bea"))?.version;
      const writes = [one, other].map((it) => it.compareAndSet("bea", version, `round ${round}`));
      expect((await Promise.all(writes)).filter((it) => it !== undefined)).toHaveLength(1);
    }
  },
  "a touch keeps the version, and a session expires without one": async ({ one, other }) => {
    await one.set("cleo", "touched", { ttlMs: 2_000 });
    const before = await one.getEntry("cleo");
    expect(await other.touch("cleo", { ttlMs: 60_000 })).toBe(true);
    await one.set("dora", "left alone", { ttlMs: 2_000 });
    await eventually(async () => (await other.get("dora")) === undefined);
    expect(await one.getEntry("cleo")).toMatchObject({ version: before?.version });
  },
  "a touch shortens a session that another pod has prolonged": async ({ one, other }) => {
    const ttlMs = 1_800_000;
    await one.set("jo", "signed in", { ttlMs });
    await cacheAt(one, "jo");
    await other.touch("jo", { ttlMs: 10 * ttlMs });
    await one.touch("jo", { ttlMs });
    expect((await other.getEntry("jo"))?.ttlMs).toBeLessThan(2 * ttlMs);
  },
  "a revoked id takes no more writes": async ({ one, other }) => {
    await one.set("eve", "signed in");
    await other.revoke({ id: "eve" });
    await expect(one.set("eve", "again")).rejects.toMatchObject({ code: "ID_REVOKED" });
  },
  "a tag lists and revokes each of its sessions once, and no others": async (running) => {
    const { users, one, other } = running;
    // The larger count fills more than one page of a search.
    const count = 1_100;
    const [ended = "", untagged = "", ...tagged] = idsOf("phone", count);
    await users.write("web-0", [ended, untagged, ...tagged], { tags: ["fay"] });
    await one.delete(ended);
    await one.set(untagged, "of another", { tags: ["gus"] });
    const handles = (await other.list({ tag: "fay" })).map(({ handle }) => handle);
    expect([handles.length, new Set(handles).size]).toEqual([tagged.length, tagged.length]);
    expect(await other.revoke({ tag: "fay" })).toMatchObject({ count: tagged.length });
    expect(await one.list({ tag: "fay" })).toEqual([]);
    expect(await textAt(one, untagged)).toBe("of another");
  },
  "a revocation reaches a key that has only inherited its tag": async ({ one, other }) => {
    const version = await one.set("old", "signed in", { tags: ["hal"] });
    await one.delete("old");
    await one.set("new", "no user yet", { inherits: [{ tag: "hal", id: "old", version }] });
    await other.revoke({ tag: "hal" });
    const late = one.set("new", "signed in", { tags: ["hal"] });
    await expect(late).rejects.toMatchObject({ code: "ID_REVOKED" });
  },
};

async function outlivePrimary({ tier, users }: Running): Promise<void> {
  const ids = idsOf("tablet", 30);
  await users.write("web-0", ids);
  await tier.end("relief-0", "SIGTERM");
  expect(await users.check("web-1", ids)).toEqual([]);
  await users.write("web-0", ids);
  expect(await users.check("web-1", ids)).toEqual([]);
  expect(tier.crashes).toEqual([]);
}

async function saveUnchanged({ tier }: Running): Promise<void> {
  const connect = (front: string): Redis => {
    const redis = new Redis(tier.redisSocketOf(front));
    onTestFinished(() => redis.disconnect());
    return redis;
  };
  const [one, other] = [connect("web-0"), connect("web-1")];
  const session = '{"user":"kim"}';
  const save = () => one.set("kim", session, "EX", 1_800);
  await save();
  await one.get("kim");
  await eventually(async () => (await other.pttl("kim")) < 1_799_500);
  const startMs = Date.now();
  await save();
  expect((await other.pttl("kim")) + Date.now() - startMs).toBeGreaterThanOrEqual(1_799_990);
  await other.expire("kim", 18_000);
  await save();
  expect(await other.ttl("kim")).toBeLessThanOrEqual(1_800);
  expect(await other.call("SPILLWAY.REVOKE", "kim")).toBe(1);
  await save();
  expect([await one.get("kim"), await one.expire("kim", 1_800)]).toEqual([null, 0]);
}

/** The two sources of a session's tags. Each is tested with one way to revoke. */
const settings = {
  tagsOf: ({ one, other }: Running): RaceSetting => ({
    sessions: one,
    revoke: (tag) => other.revoke({ tag }),
  }),
  "redis.tags": ({ tier, one }: Running): RaceSetting => {
    const redis = new Redis(tier.redisSocketOf("web-1"));
    onTestFinished(() => redis.disconnect());
    return { sessions: one, tagsOf: () => [], revoke: (tag) => redis.call("SPILLWAY.REVOKE", tag) };
  },
};

/**
 * Defines the suite for one backend. `revocations` are divided among the frameworks and the sources
 * of tags. Each of these gets all `interleavings`.
 */
export function testContract(
  { hasRedis, start: startBackend }: Backend,
  { relays = 0, revocations = 40, interleavings = 5 } = {},
): void {
  const ends: (() => unknown)[] = [];
  let running: Running;
  beforeAll(async () => {
    const plan = await startBackend((end) => ends.push(end));
    const spec = { ...plan.spec, ...(hasRedis && { redis: { port: 0, tags: ["$.user"] } }) };
    const tier = await TierProcesses.start({ ...plan, fronts: 2, reliefs: 3, relays, spec });
    const users = new TierUsers(tier);
    ends.push(tier.close, () => users.close());
    running = { tier, users, one: users.at("web-0"), other: users.at("web-1") };
    for (const front of tier.fronts) await users.write(front, idsOf(front, 20));
  });
  afterAll(async () => {
    for (const end of ends.toReversed()) await end();
  });
  test.each(Object.entries(promises))("%s", (_name, check) => check(running));
  if (hasRedis) {
    test("an unchanged save restarts the TTL, but revives no session that was revoked", () =>
      saveUnchanged(running));
  }

  const sources = hasRedis ? (["tagsOf", "redis.tags"] as const) : (["tagsOf"] as const);
  const variants = sources.flatMap((source) => [
    ["express-session", source, startExpress] as const,
    ["@fastify/session", source, startFastify] as const,
  ]);
  describe.each(variants)("with %s and `%s`", (_name, source, start) => {
    const setUp = () => ({ ...settings[source](running), hasBars: true });
    const count = revocations / variants.length;
    testRevocationRaces(start, setUp, interleavings);
    testBarredSignIns(start, setUp);
    test("a session with 20 KB of tokens is seen at another pod, until it is revoked", async () => {
      const { revoke, ...options } = setUp();
      const tokens = "t".repeat(20_000);
      const routes: Routes = {
        "/sign-in": ({ data, query }) => void Object.assign(data, { user: query, note: tokens }),
        "/tokens": ({ data }) => data.note,
      };
      const here = await start(options, routes);
      const there = await start({ ...options, sessions: running.other }, routes);
      const [browser, user] = [new Browser(), randomUUID()];
      await browser.get(`${here}/sign-in?${user}`);
      expect(await browser.get(`${there}/tokens`)).toBe(tokens);
      await revoke(user);
      expect(await browser.get(`${there}/tokens`)).toBeNull();
    });
    test(`no thief survives one of ${count} revocations, and each victim signs in again`, () =>
      raceThieves(start, setUp(), running, count));
  });

  // This is the last test, because the pod stays away.
  test("sessions outlive their primary, and its successor invalidates them", () =>
    outlivePrimary(running));
}
