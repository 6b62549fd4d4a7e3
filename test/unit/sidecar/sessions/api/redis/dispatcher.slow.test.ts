import { expect, test, vi } from "vitest";
import { startRedisFronts } from "./redis-connections.ts";

test.for([
  "DEL lock",
  "UNLINK other lock lock",
  "GETDEL lock",
  "HDEL lock owner",
  "PEXPIRE lock 0",
  "MULTI, DEL lock, EXEC",
])("%s waits for the earlier writes of its connection, and other writes do not", async (lines) => {
  const { rig, one } = await startRedisFronts();
  const change = one.tier.change.bind(one.tier);
  const slow = Promise.withResolvers<void>();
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

const count = "return redis.call('INCR', KEYS[1])";
const release = "return redis.call('DEL', KEYS[1])";

/** A front whose calls for the key `slow` wait until `resume` is called. */
async function withSlowKey() {
  const { rig, one, other } = await startRedisFronts();
  const change = one.tier.change.bind(one.tier);
  const slow = Promise.withResolvers<void>();
  vi.spyOn(one.tier, "change").mockImplementation(async (id, ...args) => {
    if (id === "slow") await slow.promise;
    return change(id, ...args);
  });
  return { rig, one, other, resume: slow.resolve };
}

test("a script holds up only the commands of its key, and later deletions", async () => {
  const { rig, one, other, resume } = await withSlowKey();
  await other.send("SET", "lock", 1);
  const start = one.connect();
  const replies = Promise.all([
    start("SET", "slow", 5),
    start("EVAL", count, 1, "slow"),
    start("GET", "slow"),
    start("EVAL", count, 1, "hits"),
    start("SET", "session", 2),
    start("DEL", "lock"),
  ]);
  await rig.cluster.time.elapse(500);
  expect(await other.send("MGET", "hits", "session", "lock")).toBe("*3 1 2 1");
  resume();
  expect(await rig.after(replies)).toEqual(["+OK", ":6", "6", ":1", "+OK", ":1"]);
});

test("a script that deletes waits for earlier commands, without blocking its key", async () => {
  const { rig, one, other, resume } = await withSlowKey();
  await other.send("SET", "lock", 1);
  const start = one.connect();
  const replies = Promise.all([start("SET", "slow", 1), start("EVAL", release, 1, "lock")]);
  const counted = one.connect()("EVAL", count, 1, "lock");
  await rig.cluster.time.elapse(500);
  expect(await other.send("GET", "lock")).toBe("2");
  resume();
  expect(await rig.after(Promise.all([replies, counted]))).toEqual([["+OK", ":1"], ":2"]);
  expect(await other.send("EXISTS", "lock")).toBe(":0");
});

test("a script keeps the database that was selected when it was sent", async () => {
  const { rig, one } = await startRedisFronts();
  const start = one.connect();
  const replies = [start("SET", "k", 1), start("EVAL", count, 1, "k"), start("SELECT", 1)];
  expect(await rig.after(Promise.all(replies))).toEqual(["+OK", ":2", "+OK"]);
});
