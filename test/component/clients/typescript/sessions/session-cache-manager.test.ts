import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  SessionCacheManager,
  type SessionCacheOptions,
} from "../../../../../clients/typescript/index.ts";
import { SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { smallVolume } from "../../../../support/small-volume.ts";
import { isRoot, skipUnless } from "../../../../support/skip-unless.ts";

const dayMs = 86_400_000;

function opened(options: Partial<SessionCacheOptions> = {}): SessionCacheManager {
  const sessions = new SessionCacheManager({
    table: shmTable(),
    create: true,
    entryCount: 100,
    entrySizeBytes: 256,
    ...options,
  });
  onTestFinished(() => sessions.close());
  return sessions;
}

describe("SessionCacheManager", () => {
  test("shares sessions with other managers of the table, through get and getLocal", async () => {
    const table = shmTable();
    const one = opened({ table });
    const other = opened({ table, create: false });
    await one.set("ann", "signed in");
    expect(String(await other.get("ann"))).toBe("signed in");
    expect(String(other.getLocal("ann"))).toBe("signed in");
    expect(other.getLocal("bea")).toBeUndefined();
    const view = other.getLocal("ann", { view: true });
    expect(String(view)).toBe("signed in");
    expect(other.getLocal("ann", { view: true })).toBe(view);
    expect(await other.delete("ann")).toBe(true);
    expect(await one.get("ann")).toBeUndefined();
  });

  test("preserves sessions when another creator opens the table with no or other sizes", async () => {
    const table = shmTable();
    const one = opened({ table });
    await one.set("ann", "signed in");
    const next = new SessionCacheManager({ table, create: true });
    onTestFinished(() => next.close());
    expect(String(await next.get("ann"))).toBe("signed in");
    expect(String(await opened({ table, entryCount: 500 }).get("ann"))).toBe("signed in");
  });

  test("returns `busy` from getLocal, not a miss, until the table is open", async () => {
    const sessions = opened();
    expect(typeof sessions.getLocal("ann")).toBe("symbol");
    await sessions.ready;
    expect(sessions.getLocal("ann")).toBeUndefined();
  });

  test("lists sessions by tag, and revokes one by its listed handle", async () => {
    const sessions = opened({ entryCount: 20_000 });
    const beganAtMs = Date.now();
    for (let device = 0; device < 50; device += 1) {
      await sessions.set(`ann-${device}`, `device ${device}`, { tags: ["ann", "shop"] });
      await sessions.set(`bea-${device}`, "x", { tags: ["bea"] });
    }
    await sessions.set("ann-0", "device 0, seen");
    await sessions.delete("ann-1");
    const listed = await sessions.list({ tag: "ann", values: true });
    expect(listed.map(({ value }) => String(value)).toSorted()).toEqual(
      ["device 0, seen", ...Array.from({ length: 48 }, (_, at) => `device ${at + 2}`)].toSorted(),
    );
    const [first = expect.fail("there is none")] = listed;
    const endedAtMs = Date.now();
    // The table rounds its times, and the creation to the minute.
    for (const [atMs, precisionMs] of [
      [first.createdAtMs, 60_000],
      [first.lastUsedAtMs, 2_000],
      [first.expiresAtMs - 30 * 60_000, 2_000],
    ] as const) {
      expect(atMs).toBeGreaterThan(beganAtMs - precisionMs);
      expect(atMs).toBeLessThan(endedAtMs + precisionMs);
    }
    await sessions.revoke({ handle: first.handle });
    const left = await sessions.list({ tag: "ann" });
    expect(left.map(({ handle }) => handle)).toEqual(listed.slice(1).map(({ handle }) => handle));
    expect(left[0]?.value).toBeUndefined();
    await sessions.revoke({ tag: "shop" });
    expect(await sessions.list({ tag: "ann" })).toEqual([]);
  });

  test("refuses a misspelt option of list", async () => {
    const misspelt = { tag: "ann", value: true };
    await expect(opened().list(misspelt)).rejects.toMatchObject({ code: "INVALID_OPTION" });
  });

  test("does not revive a deleted session on touch", async () => {
    const sessions = opened();
    await sessions.set("ann", "x", { ttlMs: 1_000 });
    expect(await sessions.touch("ann", { ttlMs: 100_000 })).toBe(true);
    expect((await sessions.getEntry("ann"))?.ttlMs).toBeGreaterThan(60_000);
    await sessions.delete("ann");
    expect(await sessions.touch("ann")).toBe(false);
    expect(await sessions.get("ann")).toBeUndefined();
  });

  test("preserves a session's own TTL across touches, updates and writes that set none", async () => {
    const sessions = opened({ maxAgeMs: 30 * dayMs });
    const days = async (): Promise<number> =>
      ((await sessions.getEntry("ann"))?.ttlMs ?? 0) / dayMs;
    await sessions.set("ann", "remembered", { ttlMs: 14 * dayMs });
    await sessions.touch("ann", { ttlMs: dayMs });
    expect(await days()).toBeCloseTo(1, 1);
    await sessions.touch("ann");
    expect(await days()).toBeCloseTo(14, 1);
    await sessions.update("ann", (value) => `${String(value)}, seen`);
    expect(await days()).toBeCloseTo(14, 1);
    await sessions.set("ann", "again");
    expect(await days()).toBeCloseTo(14, 1);
    await sessions.delete("ann");
    await sessions.set("ann", "new");
    expect(await days()).toBeLessThan(1);
  });

  test("returns values that share their memory with no other session", async () => {
    const sessions = opened();
    await sessions.set("ann", "the long secret token of ann");
    await sessions.set("eve", "eve", { tags: ["eve"] });
    await sessions.get("ann");
    const values = [await sessions.get("eve"), sessions.getLocal("eve") as Buffer];
    values.push((await sessions.list({ tag: "eve", values: true }))[0]?.value);
    values.push(await sessions.update("eve", (found) => (values.push(found), "eva")));
    expect(values.map((it) => it?.buffer.byteLength)).toEqual([3, 3, 3, 3, 3]);
    sessions.getLocal("ann", { view: true });
    const { buffer } = sessions.getLocal("eve", { view: true }) as Buffer;
    expect(Buffer.from(buffer).toString().replaceAll("\0", "")).toBe("eveeva");
  });

  describe("with a clock", () => {
    const month = { ttlMs: 30 * dayMs };
    function start(options: Partial<SessionCacheOptions> = {}) {
      vi.useFakeTimers({ toFake: ["Date"] });
      onTestFinished(() => void vi.useRealTimers());
      const sessions = opened(options);
      const wait = (ms: number) => vi.setSystemTime(Date.now() + ms);
      const ttlMs = async () => (await sessions.getEntry("ann"))?.ttlMs;
      return { sessions, wait, ttlMs };
    }

    test("stores a touch, however little it adds", async () => {
      const { sessions, wait, ttlMs } = start();
      await sessions.set("ann", "x", { ttlMs: 600_000 });
      wait(1);
      await sessions.touch("ann");
      expect(await ttlMs()).toBe(600_000);
    });

    test("lets the default maximum age yield to a longer TTL, and keeps the creation time", async () => {
      const { sessions, wait, ttlMs } = start();
      const createdAtMs = Date.now();
      await sessions.set("ann", "x", { tags: ["ann"] });
      await sessions.set("ann", "x", month);
      for (let use = 0; use < 10; use += 1) {
        expect(await ttlMs()).toBe(month.ttlMs);
        wait(20 * dayMs + 1_234);
        await (use % 2 === 0 ? sessions.touch("ann") : sessions.replace("ann", "y"));
      }
      expect(await sessions.list({ tag: "ann" })).toMatchObject([{ createdAtMs }]);
    });

    test.each(["id", "tag"])(
      "bars a session by its %s for as long as it would last",
      async (by) => {
        const { sessions, wait } = start({ entryCount: 1 });
        await sessions.set("ann", "x", { tags: ["ann"] });
        await sessions.touch("ann", month);
        await sessions.revoke(by === "id" ? { id: "ann" } : { tag: "ann" });
        wait(29 * dayMs);
        // These would take the place of a revocation that has ended.
        for (let user = 0; user < 500; user += 1) await sessions.revoke({ tag: `user ${user}` });
        expect(await sessions.get("ann")).toBeUndefined();
        if (by === "id") await expect(sessions.set("ann", "x")).rejects.toThrow("revoked");
      },
    );

    test.each([
      [{ maxAgeMs: dayMs }, {}],
      [{}, { maxAgeMs: dayMs }],
    ])("keeps a maximum age of the manager %j or of the session %j", async (ofManager, own) => {
      vi.spyOn(process, "emitWarning").mockImplementationOnce(() => undefined);
      onTestFinished(() => void vi.restoreAllMocks());
      const { sessions, ttlMs } = start(ofManager);
      await sessions.set("ann", "x", { ...month, ...own });
      await sessions.set("ann", "y", month);
      await sessions.touch("ann", month);
      expect(await ttlMs()).toBe(dayMs);
    });
  });

  test("warns once about a TTL that exceeds maxAgeMs", async () => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warned.mockRestore());
    const sessions = opened({ maxAgeMs: dayMs });
    await sessions.set("ann", "x", { ttlMs: dayMs });
    expect(warned).not.toHaveBeenCalled();
    await sessions.set("ann", "x", { ttlMs: 14 * dayMs });
    await sessions.set("bea", "x", { ttlMs: 14 * dayMs });
    expect(warned).toHaveBeenCalledExactlyOnceWith(
      expect.stringMatching(/14 days.*1 day.*maxAgeMs/),
      expect.objectContaining({ code: "SESSION_ENDS_EARLY" }),
    );
  });

  test("writes with compareAndSet only if the version matches", async () => {
    const sessions = opened();
    const first = await sessions.compareAndSet("ann", undefined, "1");
    expect(first).toBeDefined();
    expect(await sessions.compareAndSet("ann", undefined, "2")).toBeUndefined();
    expect(await sessions.compareAndSet("ann", first, "3")).toBeDefined();
    expect(await sessions.compareAndSet("ann", first, "4")).toBeUndefined();
    expect(String(await sessions.get("ann"))).toBe("3");
  });

  test("replaces a session of any version, but only if it exists", async () => {
    const sessions = opened();
    expect(await sessions.replace("ann", "1")).toBeUndefined();
    await sessions.set("ann", "2");
    expect(await sessions.replace("ann", "3")).toBeDefined();
    expect(String(await sessions.get("ann"))).toBe("3");
    await sessions.delete("ann");
    expect(await sessions.replace("ann", "4")).toBeUndefined();
    expect(await sessions.get("ann")).toBeUndefined();
  });

  test("retries an update after a concurrent write, so neither change is lost", async () => {
    const file = shmTable();
    const sessions = opened({ table: file });
    await sessions.set("visits", "1");
    const other = await SharedTable.open({ file });
    onTestFinished(() => other.close());
    const life = { ttlMs: 60_000, maxAgeMs: 60_000, keepsTtl: false, keepsHardExpiry: true };
    const more = (visits: unknown) => Buffer.from(String(Number(visits) + 1));
    let interruptions = 3;
    await sessions.update("visits", (visits) => {
      if (interruptions > 0) other.set("visits", { ...life, value: more(visits) });
      interruptions -= 1;
      return more(visits);
    });
    expect(String(await sessions.get("visits"))).toBe("5");
    const endless = sessions.update("visits", (visits) => {
      other.set("visits", { ...life, value: more(visits) });
      return "lost";
    });
    await expect(endless).rejects.toMatchObject({ code: "SESSION_CONFLICT" });
  });

  test("revokes sessions by id or by tag", async () => {
    const sessions = opened();
    await sessions.set("phone", "a", { tags: ["ann"] });
    await sessions.set("laptop", "b", { tags: ["ann"] });
    const beforeMs = Date.now();
    const { revokedAtMs } = await sessions.revoke({ tag: "ann" });
    expect(revokedAtMs).toBeGreaterThan(beforeMs - 1_000);
    expect(revokedAtMs).toBeLessThan(Date.now() + 1_000);
    expect(await sessions.get("phone")).toBeUndefined();
    await sessions.revoke(Object.assign({ id: "laptop" }, { tag: undefined, user: "ann" }));
    await expect(sessions.set("laptop", "again")).rejects.toMatchObject({ code: "ID_REVOKED" });
  });

  test("emits arrive, delete, evict and revoke events", async () => {
    const sessions = opened();
    const told: unknown[] = [];
    for (const event of ["arrive", "delete", "evict", "revoke"] as const) {
      sessions.on(event, (subject) => told.push([event, subject]));
    }
    const stop = sessions.on("arrive", () => told.push("not any more"));
    stop();
    await sessions.set("ann", "a");
    await sessions.set("ann", "b");
    await sessions.delete("ann");
    await sessions.revoke({ tag: "all" });
    await sessions.set("bea", "a");
    await sessions.revoke({ id: "bea" });
    expect(told).toEqual([
      ["arrive", { id: "ann" }],
      ["delete", { id: "ann" }],
      ["revoke", { tag: "all" }],
      ["arrive", { id: "bea" }],
      ["revoke", { id: "bea" }],
    ]);
    for (let n = 0; n < 200; n += 1) await sessions.set(`new-${String(n)}`, "a");
    expect(told).toContainEqual(["evict", { id: expect.stringContaining("new-") }]);
  });

  test("subscribes to the table's removals only while there are listeners", async () => {
    const sessions = opened();
    await sessions.ready;
    const noted = vi.spyOn(SharedTable.prototype, "setRemovalListener");
    onTestFinished(() => noted.mockRestore());
    const stops = (["evict", "evict", "revoke"] as const).map((event) =>
      sessions.on(event, () => undefined),
    );
    for (const stop of stops) {
      expect(noted.mock.lastCall?.[0]).toBeTypeOf("function");
      stop();
    }
    expect(noted.mock.lastCall).toEqual([undefined]);
  });

  test("continues when a listener throws or rejects, and warns once for each", async () => {
    const sessions = opened();
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => {
      warn.mockRestore();
    });
    const told: unknown[] = [];
    sessions.on("expire", () => {
      throw new Error("a bug");
    });
    const rejects = (): unknown => Promise.reject(new Error("another"));
    sessions.on("expire", rejects);
    sessions.on("expire", (subject) => told.push(subject));
    for (const id of ["ann", "bea"]) await sessions.set(id, "x", { ttlMs: 1 });
    // Their end is found by the table's maker: no call is there that could fail.
    await eventually(() => told.length === 2);
    expect(warn.mock.calls).toMatchObject(
      ["a bug", "another"].map((words) => [
        expect.stringContaining('a listener of "expire" threw'),
        { code: "HANDLER_FAILED", detail: expect.stringContaining(words) },
      ]),
    );
  });

  test("rejects with an error code and a message", async () => {
    const sessions = opened();
    await expect(sessions.set("ann", "x".repeat(300))).rejects.toMatchObject({
      code: "SESSION_TOO_LARGE",
      message: expect.stringMatching(/303 bytes.* 224/),
    });
    await expect(sessions.get("")).rejects.toMatchObject({ code: "INVALID_ID" });
    const reader = opened({ table: shmTable(), create: false, waitMs: 20 });
    await expect(reader.ready).rejects.toMatchObject({ code: "TABLE_UNUSABLE" });
    await expect(reader.get("ann")).rejects.toMatchObject({ code: "TABLE_UNUSABLE" });
  });

  test.each([0, -5, Number.NaN, "30m", 1e15])(
    "refuses a TTL or maximum age of %s ms",
    async (time) => {
      const sessions = opened();
      const wrong = time as number;
      const calls = [
        () => sessions.set("ann", "a", { tags: ["x"], maxAgeMs: wrong }),
        () => sessions.compareAndSet("ann", undefined, "a", { ttlMs: wrong }),
        () => sessions.update("ann", () => "a", { ttlMs: wrong }),
        () => sessions.touch("ann", { ttlMs: wrong }),
      ];
      for (const call of calls) {
        await expect(call()).rejects.toMatchObject({
          code: "INVALID_OPTION",
          message: expect.stringMatching(`${String(time)}\\. .* 3153600000000`),
        });
      }
      expect(await sessions.get("ann")).toBeUndefined();
    },
  );

  test("refuses a value that is not a string or bytes, and names its type", async () => {
    const sessions = opened();
    const set = (value: unknown) => sessions.set("ann", value as string);
    await expect(set({ user: "ann" })).rejects.toThrow(/type Object/);
    await expect(set(7)).rejects.toThrow(/type Number/);
    await expect(set(undefined)).rejects.toThrow(/type Undefined/);
    const change = (async () => "a") as unknown as () => string;
    await expect(sessions.update("ann", change)).rejects.toThrow(/type Promise.*await/);
    await expect(sessions.set("ann", "a", { tags: [""] })).rejects.toThrow("a tag is empty");
  });

  test("refuses unknown or invalid options of set, touch and revoke", async () => {
    const sessions = opened();
    const set = (options: object) => sessions.set("ann", "a", options);
    await expect(set({ ttl: 1_000 })).rejects.toThrow(/`ttl` .* ttlMs/);
    await expect(set({ tags: "x" })).rejects.toThrow("`tags`");
    const touching = sessions.touch("ann", { ttl: 1_000 } as object);
    await expect(touching).rejects.toThrow(/`ttl` .* ttlMs/);
    for (const which of [undefined, {}, "ann", { id: "ann", tag: "x" }, { user: "ann" }]) {
      const revoking = sessions.revoke(which as { id: string });
      await expect(revoking).rejects.toMatchObject({ code: "INVALID_OPTION" });
    }
  });

  test("treats a revoked session as missing in compareAndSet, and refuses to recreate it", async () => {
    const sessions = opened();
    const version = await sessions.set("ann", "a");
    await sessions.revoke({ id: "ann" });
    expect(await sessions.compareAndSet("ann", version, "b")).toBeUndefined();
    await expect(sessions.compareAndSet("ann", undefined, "b")).rejects.toMatchObject({
      code: "ID_REVOKED",
    });
  });

  test("stops waiting for the table when it is closed", async () => {
    const sessions = opened({ create: false, waitMs: 3_600_000 });
    const reading = sessions.get("ann");
    await sessions.close();
    await expect(reading).rejects.toMatchObject({ code: "CLOSED" });
    expect(() => sessions.getLocal("ann")).toThrow("is closed");
  });

  test("throws the reason instead of returning `busy` if the table is unusable, and retries", async () => {
    const table = shmTable();
    const sessions = opened({ table, create: false, waitMs: 20 });
    await expect(sessions.ready).rejects.toMatchObject({ code: "TABLE_UNUSABLE" });
    expect(() => sessions.getLocal("ann")).toThrow("there is no table");
    await opened({ table }).set("ann", "a");
    await eventually(() => String(sessions.getLocal("ann")) === "a");
  });

  test("opens a table that was created late on the next call", async () => {
    const table = shmTable();
    const early = opened({ table, create: false, waitMs: 20 });
    await expect(early.ready).rejects.toMatchObject({ code: "TABLE_UNUSABLE" });
    const maker = opened({ table });
    await maker.set("ann", "a");
    expect(String(await early.get("ann"))).toBe("a");
  });

  test("reads but refuses to write with readOnly", async () => {
    const table = shmTable();
    const maker = opened({ table });
    await maker.set("ann", "a");
    const reader = opened({ table, create: false, readOnly: true });
    expect(String(await reader.get("ann"))).toBe("a");
    await expect(reader.set("ann", "b")).rejects.toMatchObject({ code: "READ_ONLY" });
  });
});

skipUnless(isRoot(), "needs root: it mounts a volume")("in a volume of 8 MiB", () => {
  test("a new table that does not fit beside the old one causes a warning, and the old one is used", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
    onTestFinished(() => {
      warn.mockRestore();
    });
    const table = `${smallVolume(8)}/sessions`;
    const half = { table, entryCount: 4_000, entrySizeBytes: 1_024 };
    await opened(half).set("ann", "a");
    expect(String(await opened({ ...half, entryCount: 3_000 }).get("ann"))).toBe("a");
    expect(warn.mock.calls).toEqual([
      [
        expect.stringMatching(/entries.*MiB are free/),
        expect.objectContaining({ code: "VOLUME_TOO_SMALL" }),
      ],
    ]);
  });
});
