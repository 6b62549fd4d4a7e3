/** When keys expire, as a client sees it. */
import { expect, test, vi } from "vitest";
import type { SharedSessionsRig } from "../../shared-sessions-rig.ts";
import { startRedisFronts } from "./redis-connections.ts";

const ann = '{"user":"ann"}';
const save = `SET k ${ann} EX 1800`;
const dayMs = 86_400_000;

/** Both fronts have cached the key `k`, which was saved 10 s ago. */
async function startWithSession() {
  const { rig, one, other } = await startRedisFronts({ ttl: { idleMs: dayMs, absoluteMs: dayMs } });
  const { time } = rig.cluster;
  const send = async (front: typeof one, ...lines: string[]): Promise<string | undefined> => {
    const connection = front.connect();
    const replies = lines.map((line) => connection(...line.split(" ")));
    return (await rig.cluster.after(Promise.all(replies), 11_000)).at(-1);
  };
  await send(one, save);
  await time.elapse(10_000);
  for (const front of [one, other]) await send(front, "GET k");
  /** The TTL at the primary, in seconds. */
  const storedTtl = async () => Number((await send(other, "TTL k"))?.slice(1));
  return { rig, time, one, other, send, storedTtl };
}

test.for([
  [save, "+OK"],
  [`SET k ${ann} PX 1800000`, "+OK"],
  [`SETEX k 1800 ${ann}`, "+OK"],
  [`PSETEX k 1800000 ${ann}`, "+OK"],
  ["EXPIRE k 1800", ":1"],
  ["PEXPIRE k 1800000", ":1"],
  ["MULTI; EXPIRE k 1800; EXEC", "*1 :1"],
] as const)("%s restarts the TTL of a key that is cached", async ([lines, reply]) => {
  const { one, other, send, storedTtl } = await startWithSession();
  expect([await send(one, ...lines.split("; ")), await send(other, "GET k")]).toEqual([reply, ann]);
  expect(await storedTtl()).toBe(1_800);
});

test.for([
  [`${save} NX`, "$-1", 1_790],
  [`${save} XX`, "+OK", 1_800],
  [`${save} GET`, ann, 1_800],
  [`SET k ${ann} KEEPTTL`, "+OK", 1_790],
  [`SET k ${ann}`, "+OK", -1],
  [`SET k ${ann} EX 1801`, "+OK", 1_801],
  [`SET k ${ann} EXAT 1`, "+OK", -2],
  ["SET k other EX 1800", "+OK", 1_800],
  ["GETEX k EX 1800", ann, 1_800],
  ["EXPIRE k 1795", ":1", 1_795],
  ["EXPIRE k 1800 NX", ":0", 1_790],
  ["EXPIRE k 1800 LT", ":0", 1_790],
  ["EXPIRE k 1800 GT", ":1", 1_800],
  ["MULTI; EXPIRE k 1800; TTL k; EXEC", "*2 :1 :1800", 1_800],
  ["EVAL return(redis.call('EXPIRE',KEYS[1],1800)) 1 k", ":1", 1_800],
  ["EXPIRE k 900; EXPIRE k 1800", ":1", 1_800],
  [`SET k other EX 1800; ${save}; GET k`, ann, 1_800],
  ["DEL k; EXPIRE k 1800", ":0", -2],
  ["SELECT 1; EXPIRE k 1800", ":0", 1_790],
] as const)("%s is exact", async ([lines, reply, ttl]) => {
  const { one, send, storedTtl } = await startWithSession();
  expect([await send(one, ...lines.split("; ")), await storedTtl()]).toEqual([reply, ttl]);
});

test.for(["EXPIRE k 86000", "EXPIRE k 900", "PERSIST k", "SET k other EX 1800", "DEL k"])(
  "a save undoes another pod's %s",
  async (line) => {
    const { one, other, send, storedTtl } = await startWithSession();
    await send(other, line);
    await send(one, save);
    expect([await send(other, "GET k"), await storedTtl()]).toEqual([ann, 1_800]);
  },
);

test("a revocation finds a session that was saved unchanged, and no later save revives it", async () => {
  const { one, other, send } = await startWithSession();
  await send(one, save);
  expect(await send(other, "SPILLWAY.REVOKE ann")).toBe(":1");
  expect([await send(one, save), await send(one, "EXPIRE k 1800")]).toEqual(["+OK", ":0"]);
  expect([await send(one, "GET k"), await send(other, "GET k")]).toEqual(["$-1", "$-1"]);
});

async function skipMinutes({ cluster: { time } }: SharedSessionsRig, minutes: number) {
  const startMs = Date.now() - time.nowMs() + minutes * 60_000;
  vi.mocked(Date.now).mockImplementation(() => Math.floor(startMs + time.nowMs()));
  await time.elapse(5_000);
}

test("a relief pod frees the tombstone of a key without a TTL", async () => {
  const { rig, one } = await startRedisFronts({ ttl: {} });
  await one.send("INCR", "visits");
  await one.send("DEL", "visits");
  const entries = () => rig.tiersOf("relief-0").reliefStates[0]?.entries;
  await skipMinutes(rig, 29);
  expect(entries()).toBe(1);
  await skipMinutes(rig, 7);
  expect(entries()).toBe(0);
});

test.for([
  [{}, "1"],
  [{ idleMs: 30 * 60_000 }, "$-1"],
] as const)("with the ttl %j, a key without a TTL is %s after 31 minutes", async ([ttl, value]) => {
  const { rig, one, other } = await startRedisFronts({ ttl });
  await one.send("INCR", "visits");
  expect(await rig.write("web-0", "of the SDK", "1")).toBe("ok");
  await skipMinutes(rig, 31);
  const found = [await other.send("GET", "visits"), await other.send("GET", "of the SDK")];
  expect(found).toEqual([value, "$-1"]);
});
