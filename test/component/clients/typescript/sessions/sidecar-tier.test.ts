/** Tests a tier's session managers against a fake sidecar with scripted responses. */
import { expect, onTestFinished, test, vi } from "vitest";
import { SessionCacheManager } from "../../../../../clients/typescript/index.ts";
import { eventually } from "../../../../support/eventually.ts";
import { shmTable } from "../../../../support/shm-folder.ts";
import { managerOf, tierSidecar } from "../tier-sidecar.ts";

test("a running program picks up a change of the tier's TTL", async () => {
  // The manager's own periods; calls and their bounds take real time.
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const table = shmTable();
  const maker = new SessionCacheManager({ table, create: true, entryCount: 10 });
  onTestFinished(() => maker.close());
  const sidecar = await tierSidecar(() => ({ body: { table, ttl: "30m", maxAge: "24h" } }));
  const sessions = managerOf(sidecar);
  const lifeOf = async (id: string): Promise<number> => {
    await sessions.set(id, "a");
    return Math.round(((await sessions.getEntry(id))?.ttlMs ?? 0) / 60_000);
  };
  expect(await lifeOf("before")).toBe(30);
  // What is no answer changes nothing.
  for (const [body, minutes] of [
    [{}, 30],
    [{ table, ttl: "5m", maxAge: "1h" }, 5],
  ] as const) {
    const calls = sidecar.calls.length;
    sidecar.respond = () => ({ body });
    vi.advanceTimersByTime(10_000);
    await eventually(() => sidecar.calls.length > calls);
    await eventually(async () => (await lifeOf(`with ${String(minutes)}`)) === minutes);
  }
  await sessions.close();
  const calls = sidecar.calls.length;
  vi.advanceTimersByTime(60_000);
  await new Promise((resolve) => setTimeout(resolve, 50));
  expect(sidecar.calls).toHaveLength(calls);
});

test("a running program switches to a tier that was recreated", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  onTestFinished(() => void vi.useRealTimers());
  const tierWith = async (value: string) => {
    const table = shmTable();
    const maker = new SessionCacheManager({ table, create: true, entryCount: 10 });
    onTestFinished(() => maker.close());
    await maker.set("ann", value);
    return () => ({ body: { table, ttl: "30m", maxAge: "24h" } });
  };
  const sidecar = await tierSidecar(await tierWith("old"));
  const sessions = managerOf(sidecar);
  expect(String(await sessions.get("ann"))).toBe("old");
  sidecar.respond = await tierWith("new");
  vi.advanceTimersByTime(10_000);
  await eventually(async () => String(await sessions.get("ann")) === "new");
});

test("a timeout while waiting for the tier reports the last error, not the aborted wait", async () => {
  const detail = "This pod has no session tier web; it has: sessions.";
  const sidecar = await tierSidecar(() => ({ body: { detail } }));
  await expect(managerOf(sidecar, { waitMs: 300 }).ready).rejects.toMatchObject({
    code: "TABLE_UNUSABLE",
    message: expect.stringMatching(/ web after 300 ms: .*it has: sessions/),
  });
  const none = managerOf({ socketPath: "/none/app.sock" }, { waitMs: 100 });
  await expect(none.ready).rejects.toThrow("ENOENT");
});

test("closing the manager stops the wait for an unreachable sidecar", async () => {
  const sessions = managerOf({ socketPath: "/none/app.sock" }, { waitMs: 3_600_000 });
  await sessions.close();
  await expect(sessions.ready).rejects.toMatchObject({ code: "CLOSED" });
});
