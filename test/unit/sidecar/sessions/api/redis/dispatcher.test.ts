import { expect, test, vi } from "vitest";
import { startRedisFronts } from "../../../../../support/redis-connections.ts";

test.for([
  "DEL lock",
  "UNLINK other lock lock",
  "GETDEL lock",
  "HDEL lock owner",
  "PEXPIRE lock 0",
  "MULTI, DEL lock, EXEC",
])("%s waits for the earlier writes of its connection, and other writes do not", async (lines) => {
  const { rig, one } = await startRedisFronts();
  const [change, slow] = [one.tier.change.bind(one.tier), Promise.withResolvers<void>()];
  const sent = vi
    .spyOn(one.tier, "change")
    .mockImplementationOnce((...args) => slow.promise.then(() => change(...args)));
  const start = one.connect();
  const requests = ["SET session 1", "SET cart 1", ...lines.split(", ")];
  const replies = Promise.all(requests.map((it) => start(...it.split(" "))));
  await rig.cluster.time.elapse(500);
  expect(sent.mock.calls.map(([id]) => id)).toEqual(["session", "cart"]);
  slow.resolve();
  await rig.after(replies);
  expect(sent.mock.lastCall?.[0]).toBe("lock");
});
