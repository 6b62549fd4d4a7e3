/** Tests how a program accesses shared sessions through its sidecar. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { type SdkError, SessionCacheManager } from "../../../../../clients/typescript/index.ts";
import {
  CallbackStore,
  type Done,
} from "../../../../../clients/typescript/session-stores/callback-store.ts";
import type { SessionData } from "../../../../../clients/typescript/session-stores/session-data.ts";
import { SharedTable } from "../../../../../sidecar/sessions/shm/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { sharedTier } from "../tier-sidecar.ts";

const never = () => new Promise<never>(() => undefined);
const away = { ok: false, refusal: { code: "SESSIONS_AWAY", detail: "Nobody." } } as const;

test("a session is written, read, extended, listed and deleted through the sidecar", async () => {
  const { service, sessions } = await sharedTier();
  const version = await sessions.set("ann", "a", { ttlMs: 0.5, maxAgeMs: 2 ** 33, tags: ["a,b"] });
  expect(service.written).toMatchObject([{ ttlMs: 1, maxAgeMs: 2 ** 33, tags: ["a,b"] }]);
  expect(await sessions.touch("ann", { ttlMs: 9_000 })).toBe(true);
  const value = Buffer.from("a");
  expect(await sessions.getEntry("ann")).toEqual({ value, version, ttlMs: 9_000 });
  expect(await sessions.list({ tag: "a,b", values: true })).toMatchObject([{ value }]);
  expect(await sessions.compareAndSet("ann", undefined, "b")).toBeUndefined();
  expect(await sessions.compareAndSet("ann", version, "b")).toBeDefined();
  expect(await sessions.compareAndSet("ann", version, "c")).toBeUndefined();
  expect([await sessions.delete("ann"), await sessions.delete("ann")]).toEqual([true, false]);
  expect(await sessions.touch("ann")).toBe(false);
});

test("calls beyond the window wait, and all of them complete", async () => {
  const { service, sessions } = await sharedTier();
  const ids = Array.from({ length: 1_200 }, (_, id) => String(id));
  await Promise.all(ids.flatMap((id) => [sessions.set(id, id), sessions.get(`no ${id}`)]));
  expect(service.written.map(({ id }) => id)).toEqual(ids);
});

test("a delete does not overtake the write before it, and delays no other session", async () => {
  const { service, sessions } = await sharedTier();
  const slow = Promise.withResolvers<void>();
  const write = service.write.bind(service);
  const writes = vi
    .spyOn(service, "write")
    .mockImplementationOnce((...args) => slow.promise.then(() => write(...args)));
  const calls = Promise.all([sessions.set("ann", "a"), sessions.delete("ann")]);
  await eventually(() => writes.mock.calls.length === 1);
  await sessions.set("bea", "b");
  slow.resolve();
  expect((await calls)[1]).toBe(true);
  expect(await sessions.get("ann")).toBeUndefined();
});

test("when the sidecar restarts, a read is sent again, and a write is not", async () => {
  const { sidecar, service, sessions } = await sharedTier();
  await sessions.set("ann", "a");
  const reads = vi.spyOn(service, "read").mockImplementationOnce(never);
  const writes = vi.spyOn(service, "write").mockImplementationOnce(never);
  const read = sessions.get("ann");
  const write = sessions.set("ann", "b").catch((error: unknown) => error);
  await eventually(() => reads.mock.calls.length + writes.mock.calls.length === 2);
  await sidecar.stop();
  expect(await write).toMatchObject({
    code: "SESSIONS_AWAY",
    message: expect.stringContaining("may have been saved"),
  });
  const later = sessions.set("bea", "c");
  await sidecar.start();
  expect(String(await read)).toBe("a");
  await later;
  expect(writes.mock.calls.map(([, id]) => id)).toEqual(["ann", "bea"]);
});

test("a program exits after its last call, and not before, without closing the manager", async () => {
  const { sidecar } = await sharedTier();
  const sdk = new URL(
    "../../../../../clients/typescript/sessions/session-cache-manager.ts",
    import.meta.url,
  );
  const program = `
    const { SessionCacheManager } = await import(${JSON.stringify(sdk)});
    const sessions = new SessionCacheManager({ sidecar: { socketPath: process.argv[1], tier: "web" } });
    await sessions.set("ann", "a");
    console.log(String(await sessions.get("ann")));`;
  const args = ["--input-type=module", "-e", program, sidecar.socketPath];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toBe("a\n");
});

test("a call fails with TABLE_UNUSABLE while the pod no longer has the tier", async () => {
  const { service, sessions } = await sharedTier();
  service.refusal = { code: "UNKNOWN_TIER", detail: "No such tier." };
  await expect(sessions.set("ann", "a")).rejects.toMatchObject({ code: "TABLE_UNUSABLE" });
  service.refusal = undefined;
  await sessions.set("ann", "a");
});

test("a read-only manager sends no writes to the sidecar", async () => {
  const { sidecar, sessions } = await sharedTier({ readOnly: true });
  const writes = [
    () => sessions.set("ann", "a"),
    () => sessions.touch("ann"),
    () => sessions.delete("ann"),
    () => sessions.revoke({ id: "ann" }),
  ];
  for (const write of writes) await expect(write()).rejects.toMatchObject({ code: "READ_ONLY" });
  expect(sidecar.calls).not.toHaveBeenCalled();
});

test("a failed write has the sidecar's message unchanged", async () => {
  const { service, sessions } = await sharedTier();
  vi.spyOn(service, "write").mockResolvedValue(away);
  const error = { code: "SESSIONS_AWAY", message: "sessions: Nobody." };
  await expect(sessions.set("ann", "a")).rejects.toMatchObject(error);
});

test("a stale session is marked, and `update` does not build on it", async () => {
  const { service, sessions } = await sharedTier();
  const value = { value: Buffer.from("a"), version: "0".repeat(16), ttlMs: 1 };
  vi.spyOn(service, "read").mockResolvedValue({ ok: true, value: { ...value, source: "stale" } });
  expect(await sessions.getEntry("ann")).toMatchObject({ isStale: true });
  const update = sessions.update("ann", () => undefined);
  await expect(update).rejects.toMatchObject({ code: "SESSIONS_AWAY" });
});

test("a read does not share the request of an earlier one, which may precede a write", async () => {
  const { service, sessions } = await sharedTier();
  const reads = vi.spyOn(service, "read").mockImplementationOnce(never);
  sessions.get("ann").catch(() => undefined);
  await eventually(() => reads.mock.calls.length === 1);
  await service.write("web", "ann", { value: Buffer.from("a") });
  expect(String(await sessions.get("ann"))).toBe("a");
});

test("slow reads delay no other read, and any number of them delays no write", async () => {
  const { service, sessions } = await sharedTier();
  const read = service.read.bind(service);
  vi.spyOn(service, "read").mockImplementation((tier, id) =>
    id === "ann" ? read(tier, id) : never(),
  );
  const invent = (length: number) =>
    Promise.allSettled(Array.from({ length }, (_, id) => sessions.get(`invented ${String(id)}`)));
  const first = invent(256);
  expect(await sessions.get("ann")).toBeUndefined();
  const second = invent(1_000);
  await sessions.set("ann", "a");
  await sessions.close();
  await Promise.all([first, second]);
});

test("a call to an unresponsive sidecar fails with SESSIONS_AWAY after 7 s", async () => {
  const { service, sessions } = await sharedTier();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  vi.spyOn(service, "read").mockImplementation(() => {
    vi.advanceTimersByTime(7_000);
    return never();
  });
  await expect(sessions.get("ann").finally(() => vi.useRealTimers())).rejects.toMatchObject({
    code: "SESSIONS_AWAY",
    message: "sessions: the sidecar did not answer within 7s.",
  });
});

test("a change that waits for 7 s is refused as unchanged, and one that was sent waits longer", async () => {
  const { service, sessions } = await sharedTier();
  await sessions.set("bob", "b");
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const write = service.write.bind(service);
  const spy = vi.spyOn(service, "write").mockImplementation((...call) => {
    vi.advanceTimersByTime(10_000);
    return write(...call);
  });
  const [sent, waiting] = await Promise.allSettled(["1", "2"].map((it) => sessions.set("ann", it)));
  expect(sent?.status).toBe("fulfilled");
  const reason = { code: "SESSIONS_AWAY", message: expect.stringContaining("Nothing was changed") };
  expect(waiting).toMatchObject({ reason });
  expect(spy).toHaveBeenCalledOnce();
});

test("a call to an unreachable sidecar fails with the cause and a hint to retry", async () => {
  const { sidecar, sessions } = await sharedTier();
  await sidecar.stop();
  const now = vi.spyOn(performance, "now");
  onTestFinished(() => void now.mockRestore());
  for (const call of [() => sessions.set("ann", "a"), () => sessions.list({ tag: "ann" })]) {
    // The call would wait for its restart for 3 s.
    now.mockReturnValueOnce(performance.now() - 3_000);
    await expect(call()).rejects.toMatchObject({
      code: "SESSIONS_AWAY",
      message: expect.stringMatching(/cannot be reached \(.*ENOENT.*\)\. Try again in a second\.$/),
    });
  }
});

test("an uncached session is not counted as a miss before the sidecar has looked it up", async () => {
  const { sessions, table: file } = await sharedTier();
  const table = await SharedTable.open({ file });
  onTestFinished(() => table.close());
  expect(await sessions.get("ann")).toBeUndefined();
  expect(table.counts.miss).toBe(0);
});

test("a store saves a request's session in one call, over any existing version", async () => {
  const { sidecar, service, sessions } = await sharedTier();
  const store = new CallbackStore<SessionData & { note?: string }>({ sessions });
  await sessions.set("ann", JSON.stringify({ cookie: { originalMaxAge: null } }));
  const session = await promisify(store.get.bind(store))("ann");
  sidecar.calls.mockClear();
  const changed = { ...(session ?? expect.fail("there is none")), note: "new" };
  await promisify((done: Done) => {
    store.set("ann", changed, done);
  })();
  expect(sidecar.calls).toHaveBeenCalledOnce();
  expect(service.written.at(-1)).toMatchObject({ expected: "any" });
});

test("invalid input is refused with the same error as for a local table, and is not sent", async () => {
  const { sidecar, sessions: shared } = await sharedTier();
  const own = new SessionCacheManager({ table: shmTable(), create: true });
  onTestFinished(() => own.close());
  const half = "\ud800";
  const calls: ((sessions: SessionCacheManager) => Promise<unknown>)[] = [
    ...["", half, "x".repeat(256)].flatMap((text) => [
      (it: SessionCacheManager) => it.get(text),
      (it: SessionCacheManager) => it.set(text, "a"),
      (it: SessionCacheManager) => it.touch(text),
      (it: SessionCacheManager) => it.delete(text),
      (it: SessionCacheManager) => it.revoke({ id: text }),
      (it: SessionCacheManager) => it.set("ann", "a", { tags: [text] }),
      (it: SessionCacheManager) => it.revoke({ tag: text }),
      (it: SessionCacheManager) => it.list({ tag: text }),
    ]),
    (it) => it.set("ann", "a", { tags: ["1", "2", "3", "4", "5"] }),
  ];
  const refusalOf = (call: Promise<unknown>) =>
    call.then(
      () => expect.fail("it was not refused"),
      ({ code, message }: SdkError) => `${code} ${message}`,
    );
  for (const call of calls) {
    expect(await refusalOf(call(shared))).toBe(await refusalOf(call(own)));
  }
  expect(await refusalOf(shared.set("ann", Buffer.alloc(262_145)))).toMatch(
    /^SESSION_TOO_LARGE .*262145 .*262144 /,
  );
  expect(sidecar.calls).not.toHaveBeenCalled();
});

test("null tags leave a session's tags unchanged, and an empty list removes them", async () => {
  const { service, sessions } = await sharedTier();
  await sessions.set("ann", "a", { tags: null as unknown as string[] });
  await sessions.set("ann", "a", { tags: [] });
  expect(service.written.map(({ tags }) => tags)).toEqual([undefined, []]);
});

test("revoking by tag returns the number of revoked sessions", async () => {
  const { service, sessions } = await sharedTier();
  for (const id of ["a", "b"]) await sessions.set(id, "a", { tags: ["ann"] });
  expect(await sessions.revoke({ tag: "ann" })).toEqual({ revokedAtMs: service.nowMs, count: 2 });
});

test("replace does not write a missing session, and does not throw if its id was revoked", async () => {
  const { sessions } = await sharedTier();
  expect(await sessions.replace("ann", "a")).toBeUndefined();
  await sessions.revoke({ id: "ann" });
  expect(await sessions.replace("ann", "a")).toBeUndefined();
  await expect(sessions.set("ann", "a")).rejects.toMatchObject({ code: "ID_REVOKED" });
});
