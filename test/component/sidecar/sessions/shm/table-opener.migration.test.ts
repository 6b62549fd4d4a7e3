/** Sessions move to a table with other sizes, while other processes use the old one. */
import { closeSync, openSync, readdirSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { defaultLifetime } from "../../../../../runtime/pure/session-lifetime.ts";
import { Attachment } from "../../../../../sidecar/sessions/shm/attachment.ts";
import {
  type SessionToWrite,
  SharedTable,
  type SharedTableOptions,
  retryWhileBusy,
} from "../../../../../sidecar/sessions/shm/index.ts";
import { ProcessSlot } from "../../../../../sidecar/sessions/shm/process-slots.ts";
import { TableFiles } from "../../../../../sidecar/sessions/shm/table-files.ts";
import {
  busy,
  geometryOf,
  layoutOf,
  revoked,
  type Stamp,
} from "../../../../../sidecar/sessions/table/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";

const request = { entryCount: 100, entrySizeBytes: 256 };

async function open(options: SharedTableOptions): Promise<SharedTable> {
  const table = await SharedTable.open(options);
  onTestFinished(() => table.close());
  return table;
}

/** A table, and a way to replace it by one with other options. */
async function rig(sizes = request) {
  const file = shmTable();
  const old = await open({ file, request: sizes, isCreator: true });
  const replace = (options: Partial<SharedTableOptions> = { request: { entryCount: 20_000 } }) =>
    open({ file, isCreator: true, ...options });
  return { file, old, replace };
}

const session = (text: string, rest: Partial<SessionToWrite> = {}): SessionToWrite => ({
  value: Buffer.from(text),
  ttlMs: 60_000,
  maxAgeMs: 600_000,
  keepsTtl: false,
  keepsHardExpiry: true,
  ...rest,
});

function read(table: SharedTable, id: string): string | undefined | symbol {
  const found = table.get(id);
  return found instanceof Uint8Array ? String(found) : found;
}

/** A write as the SDK and the sidecar make it. */
const patiently = <T>(table: SharedTable, act: () => T | typeof busy): Promise<T> =>
  retryWhileBusy(
    act,
    () => table.refusal,
    () => table.isMigrating,
  );

function fixClock(): (afterMs: number) => void {
  const startMs = Date.now();
  const clock = vi.spyOn(Date, "now").mockReturnValue(startMs);
  onTestFinished(() => clock.mockRestore());
  return (afterMs) => clock.mockReturnValue(startMs + afterMs);
}

test("a session is migrated with its value, version, tags, TTL and hard expiry", async () => {
  const setClock = fixClock();
  const { old, replace } = await rig();
  const version = old.set("änn", session("a", { tags: ["user-1"], ttlMs: 400_000 }));
  const wanted = { from: 0, count: 10, valueBytes: 1_000 };
  const listed = old.tagged("user-1", wanted);
  setClock(100_000);
  const next = await replace();
  expect([read(next, "änn"), next.readVersion, next.readTtlMs]).toEqual(["a", version, 300_000]);
  expect(next.tagged("user-1", wanted)).toEqual(listed);
  setClock(300_000);
  next.touch("änn", undefined, defaultLifetime);
  expect([read(next, "änn"), next.readTtlMs]).toEqual(["a", 300_000]);
});

test("a session's own maximum age does not yield to a long TTL after a migration", async () => {
  fixClock();
  const { old, replace } = await rig();
  old.set("ann", { ...session("a", { maxAgeMs: 500_000 }), hasOwnMaxAge: true });
  const next = await replace();
  next.touch("ann", 2 * defaultLifetime.maxAgeMs, defaultLifetime);
  expect([read(next, "ann"), next.readTtlMs]).toEqual(["a", 500_000]);
});

test("a tag that was revoked before a migration cannot be inherited after it", async () => {
  const setClock = fixClock();
  const { old, replace } = await rig();
  const heirOf = (id: string): SessionToWrite => {
    const version = old.set(id, session("x", { tags: ["ann"] })) as Stamp;
    return session("x", { tags: ["ann"], inherits: [{ tag: "ann", id, version }] });
  };
  const stolen = heirOf("before");
  old.revokeTag("ann");
  setClock(5_000);
  const honest = heirOf("after");
  const next = await replace();
  expect(next.set("stolen", stolen)).toBe(revoked);
  next.set("honest", honest);
  expect(read(next, "honest")).toBe("x");
});

test("a migration revives no deleted, expired or revoked session, and a revoked id stays revoked", async () => {
  const setClock = fixClock();
  const { old, replace } = await rig();
  for (const id of ["deleted", "revoked", "alive"]) old.set(id, session(id));
  old.set("expired", session("x", { ttlMs: 1_000 }));
  old.set("tagged", session("x", { tags: ["user-1"] }));
  old.delete("deleted");
  old.revoke("revoked", 600_000);
  old.revokeTag("user-1");
  setClock(2_000);
  const next = await replace();
  const found = ["deleted", "expired", "tagged", "revoked", "alive"].map((id) => read(next, id));
  expect(found).toEqual([undefined, undefined, undefined, revoked, "alive"]);
  expect(next.set("revoked", session("late save"))).toBe(revoked);
});

test("revoking a tag after a migration removes its sessions, even if the clock went back", async () => {
  const setClock = fixClock();
  const { old, replace } = await rig();
  old.set("ann", session("a", { tags: ["user-1"] }));
  const next = await replace({ request: { entryCount: 200 } });
  setClock(-5_000);
  next.revokeTag("user-1");
  // Other revocations must not take the place of this one while the session could live.
  for (let user = 2; user < 2_000; user += 1) next.revokeTag(`user-${user}`);
  expect(read(next, "ann")).toBeUndefined();
});

test("a process on the old table reads throughout, and none of its writes is lost", async () => {
  const { old, replace } = await rig({ entryCount: 10_000, entrySizeBytes: 1_024 });
  for (let id = 0; id < 5_000; id += 1) old.set(`s${id}`, session("before"));
  const replacing = replace();
  let deleted = 0;
  while (!old.isMigrating) {
    if (deleted < 4_000 && old.delete(`s${deleted}`) === true) deleted += 1;
    await nextTurn();
  }
  expect([read(old, "s4999"), old.delete("s4999"), old.revokeTag("t")]).toEqual([
    "before",
    busy,
    busy,
  ]);
  expect(await patiently(old, () => old.delete("s4999"))).toBe(true);
  const next = await replacing;
  const gone = Array.from({ length: 5_000 }, (_, id) => id).filter((id) => !read(next, `s${id}`));
  expect(gone).toEqual([...Array.from({ length: deleted }, (_, id) => id), 4_999]);
});

test("sessions that do not fit smaller sizes count as evicted, and the others move", async () => {
  const { old, replace } = await rig();
  old.set("large", session("x".repeat(200)));
  old.set("small", session("x"));
  const narrow = await replace({ request: { entrySizeBytes: 128 } });
  expect([read(narrow, "large"), read(narrow, "small")]).toEqual([undefined, "x"]);
  expect(narrow.counts.evict).toBe(1);
  narrow.revoke("small", 600_000);
  const ids = Array.from({ length: 80 }, (_, id) => `s${id}`);
  for (const id of ids) narrow.set(id, session(id));
  const tiny = await replace({ request: { entryCount: 1 } });
  const moved = ids.filter((id) => read(tiny, id) === id);
  expect([moved.length, tiny.counts.evict, read(tiny, "small")]).toEqual([31, 49, revoked]);
});

test("revoked ids take priority over sessions in a much smaller table", async () => {
  const { old, replace } = await rig({ entryCount: 10_000, entrySizeBytes: 256 });
  const ids = Array.from({ length: 100 }, (_, id) => `revoked-${id}`);
  for (const id of ids) old.revoke(id, 600_000);
  for (let id = 0; id < 1_000; id += 1) old.set(`s${id}`, session("alive"));
  const tiny = await replace({ request: { entryCount: 1 } });
  const blocked = ids.filter((id) => read(tiny, id) === revoked);
  // The smallest table has 32 entries.
  expect([blocked.length, tiny.counts.evict]).toEqual([32, 1_000]);
});

test("a migration to another hash seed drops tagged sessions, which could not be revoked by tag", async () => {
  const { old, replace } = await rig();
  old.set("tagged", session("a", { tags: ["user-1"] }));
  old.set("plain", session("b"));
  const next = await replace({ hashSeed: { low: 1, high: 2 } });
  expect([read(next, "tagged"), read(next, "plain")]).toEqual([undefined, "b"]);
});

test("a cache of shared sessions is empty after a migration", async () => {
  const { old, replace } = await rig();
  const times = { expiresAtMs: Infinity, hardExpiresAtMs: Infinity, ownTtlMs: undefined };
  const version = { low: 1, high: 1 };
  old.cache?.setLease(1, Infinity);
  old.putCached("ann", { value: Buffer.from("a"), version, pod: 1, partition: 0, ...times });
  expect(old.getCached("ann")).toBeDefined();
  const next = await replace();
  next.cache?.setLease(1, Infinity);
  expect([read(next, "ann"), next.getCached("ann")]).toEqual([undefined, undefined]);
});

test("a writer that is paused inside a lock keeps the old table in use, until it dies", async () => {
  const { file, old, replace } = await rig();
  old.set("ann", session("a"));
  const paused = ProcessSlot.acquire(`${file}.live`);
  // The lock of the revoked tags, in the name of the second process slot.
  const { controlsAt, sets } = layoutOf(geometryOf(request));
  const descriptor = openSync(`${file}.1`, "r+");
  writeSync(descriptor, Buffer.from([3, 0, 0, 0]), 0, 4, controlsAt + sets * 64);
  closeSync(descriptor);
  await expect(replace()).rejects.toMatchObject({ code: "TABLE_BUSY" });
  expect(old.set("bea", session("b"))).not.toBe(busy);
  expect(readdirSync(dirname(file))).not.toContain("sessions.tmp");
  paused.release();
  const next = await replace();
  expect([read(next, "ann"), read(next, "bea")]).toEqual(["a", "b"]);
});

test("writes wait during a migration, and continue in the old table if the migrator dies", async () => {
  const { file, old } = await rig();
  const files = new TableFiles(file);
  const generation = files.current(true) ?? expect.fail("there is no table");
  const slot = ProcessSlot.acquire(files.livePath);
  onTestFinished(() => slot.release());
  const migrator = new Attachment(generation, slot);
  onTestFinished(() => migrator.close());
  const thaws = vi.spyOn(TableFiles.prototype, "locked");
  onTestFinished(() => thaws.mockRestore());
  const { written } = await files.locked(0, async () => {
    migrator.freeze();
    const writing = patiently(old, () => old.set("ann", session("a")));
    await eventually(() => thaws.mock.calls.length > 1, { what: "an attempt to thaw" });
    expect(old.isMigrating).toBe(true);
    return { written: writing };
  });
  await written;
  expect(read(old, "ann")).toBe("a");
});
