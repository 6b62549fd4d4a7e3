import { expect, test, vi } from "vitest";
import { Subscribers } from "../../../../../sidecar/sessions/protocol/events.ts";
import { SharedSessionsRig } from "../shared-sessions-rig.ts";
import { valueOf } from "../tier-rig.ts";

/** Subscribes at `web-0`. `take` lets time pass, and returns the new events. */
function listen(rig: SharedSessionsRig) {
  const events: string[] = [];
  const onEnd = vi.fn<() => void>();
  const sessions = rig.sessionsOf("web-0");
  const stop = valueOf(sessions.subscribe(({ kind }) => void events.push(kind), onEnd));
  const take = async (waitMs = 200): Promise<string[]> => {
    await rig.cluster.time.elapse(waitMs);
    return events.splice(0);
  };
  return { take, stop, onEnd };
}

test("only creating a session and deleting or revoking a live one emit events", async () => {
  const rig = await SharedSessionsRig.start(3);
  const { take } = listen(rig);
  const other = rig.sessionsOf("web-1");
  expect(await take()).toEqual(["missed"]);
  for (const text of ["a", "b"]) await rig.write("web-1", "ann", text);
  await rig.after(other.touch("ann", 5_000));
  for (const id of ["ann", "ann", "unknown"]) await rig.after(other.delete(id));
  expect(await take()).toEqual(["arrive", "delete"]);
  await rig.write("web-1", "short", "a", { ttlMs: 100 });
  await rig.write("web-1", "bea", "a", { tags: ["bea"] });
  // With a gateway, the revocation of a tag writes a record of its own.
  await rig.configureAll({}, "http://127.0.0.1:1/");
  await rig.after(other.revoke({ tag: "bea" }));
  expect(await take(2_000)).toEqual(["arrive", "arrive", "revoke"]);
});

test("a late listener gets its own `missed`, and removing the last listener unsubscribes", async () => {
  const rig = await SharedSessionsRig.start();
  const first = listen(rig);
  await first.take();
  const second = listen(rig);
  expect([await first.take(), await second.take()]).toEqual([[], ["missed"]]);
  using removed = vi.spyOn(Subscribers.prototype, "remove");
  first.stop();
  await rig.write("web-1", "ann", "a");
  expect([await first.take(), await second.take()]).toEqual([[], ["arrive"]]);
  second.stop();
  await second.take();
  expect(removed).toHaveBeenCalledOnce();
});

test("`missed` repeats while a relief pod is down, and removing the tier notifies listeners", async () => {
  const rig = await SharedSessionsRig.start(3);
  const { take, onEnd } = listen(rig);
  await take();
  await rig.kill("relief-1");
  expect(await take(5_000)).toContain("missed");
  expect(await take(20_000)).toEqual(["missed", "missed"]);
  await rig.tiersOf("web-0").configure([]);
  expect(onEnd).toHaveBeenCalledOnce();
});

test("a primary's listener gets each event once, and fails no call if it throws", async () => {
  const rig = await SharedSessionsRig.start(3);
  const events: unknown[] = [];
  rig.onSessionEvent = (...event) => {
    events.push(event);
    throw new Error("a bug of the listener");
  };
  expect(await rig.write("web-0", "ann", "a")).toBe("ok");
  expect(valueOf(await rig.after(rig.sessionsOf("web-1").delete("ann")))).toBe(true);
  const handle = valueOf(rig.sessionsOf("web-0").handleOf("ann"));
  expect(events).toEqual(["arrive", "delete"].map((kind) => ["web", kind, handle]));
});
