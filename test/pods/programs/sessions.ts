/**
 * Calls for many sessions: `sessions.ts LOAD`. Prints an empty line after the first result, and a
 * `Tally` at the end. The load and the tally are JSON.
 */
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { type Answer, type Call, call as send } from "./call.ts";

/** Calls for the sessions with the numbers `from` to `to`. */
export interface Load {
  readonly tier: string;
  /**
   * - `use` reads and touches, as a web framework does for each request.
   * - `visit` asks the example's web program in this pod, which reads shared memory with the SDK.
   * - `revoke` is about the tag.
   */
  readonly verb: "write" | "read" | "use" | "delete" | "visit" | "revoke";
  /** @default 0 */
  readonly from?: number;
  /** The first one that is left out. */
  readonly to: number;
  readonly tag?: string;
  /** Of each value, about. Reads expect the same. @default 0 */
  readonly sizeBytes?: number;
  /**
   * Calls at this rate, round and round, until standard input ends. Absent: one call for each
   * session, 32 at a time, and again after 503.
   */
  readonly perSecond?: number;
}

/** The result of a load. Times are ms since 1970. */
export interface Tally {
  /** How often each status came; `wrong` is a value that nobody wrote. */
  statuses: Record<string, number>;
  /** With all tries. */
  slowestMs: number;
  /** When the last call began that succeeded; 0: none did. */
  lastGoodAtMs: number;
  /** When the last result came. */
  endedAtMs: number;
  /** When the first calls began that got 503, how long they took, and why. */
  failures: string[];
  /** Of `use` with a tag: the expiry that the relief pods list after each touch. */
  expiriesMs: number[];
}

const load = JSON.parse(process.argv[2] ?? "") as Load;
const { tier, verb, from = 0, to, tag = "", sizeBytes = 0, perSecond } = load;
const tally: Tally = {
  statuses: {},
  slowestMs: 0,
  lastGoodAtMs: 0,
  endedAtMs: 0,
  failures: [],
  expiriesMs: [],
};
const ofTier = `/v1/tiers/${tier}`;

async function call(request: Call): Promise<Answer> {
  const began = new Date();
  const response = await send(request);
  if (response.status === 503 && tally.failures.length < 20) {
    const tookMs = Date.now() - began.getTime();
    tally.failures.push(`${began.toISOString()} ${tookMs} ms: ${response.body.detail}`);
  }
  return response;
}

async function read(path: string, index: number): Promise<number | "wrong"> {
  const { status, body } = await call({ path });
  if (status !== 200) return status;
  return body.index === index && body.rest.length === sizeBytes ? status : "wrong";
}

async function recordExpiry(): Promise<void> {
  const listed = await call({ path: `${ofTier}/sessions?tag=${tag}` });
  const expiresAt: string | undefined = listed.body.sessions?.[0]?.expiresAt;
  if (expiresAt !== undefined) tally.expiriesMs.push(Date.parse(expiresAt));
}

/** Ids have the form that the example's web program takes from a cookie. */
async function statusOf(index: number): Promise<number | "wrong"> {
  const id = `5ec4e700-0000-0000-0000-${String(index).padStart(12, "0")}`;
  const path = `${ofTier}/sessions/session%20${id}`;
  switch (verb) {
    case "delete":
      return (await call({ method: "DELETE", path })).status;
    case "write": {
      const tags = tag === "" ? undefined : { "spillway-tags": tag };
      const headers = { "content-type": "application/octet-stream", ...tags };
      const body = { index, rest: "x".repeat(sizeBytes) };
      return (await call({ method: "PUT", path, headers, body })).status;
    }
    case "read":
      return read(path, index);
    case "use": {
      const status = await read(path, index);
      if (status !== 200) return status;
      const touched = await call({ method: "POST", path: `${path}/touch` });
      if (tag !== "") await recordExpiry();
      return touched.status;
    }
    case "visit": {
      const headers = { cookie: `session=${id}` };
      const { status, body } = await call({ port: 8_080, path: "/user", headers });
      return body.user === null ? 401 : status;
    }
    case "revoke":
      return (await call({ method: "POST", path: `${ofTier}/revocations`, body: { tag } })).status;
  }
}

async function count(index: number, retries: number, beganMs = Date.now()): Promise<void> {
  const status = await statusOf(index);
  if (status === 503 && retries > 0)
    return delay(500).then(() => count(index, retries - 1, beganMs));
  if (tally.endedAtMs === 0) process.stdout.write("\n");
  tally.endedAtMs = Date.now();
  tally.slowestMs = Math.max(tally.slowestMs, tally.endedAtMs - beganMs);
  if (Number(status) < 300) tally.lastGoodAtMs = Math.max(tally.lastGoodAtMs, beganMs);
  tally.statuses[status] = (tally.statuses[status] ?? 0) + 1;
}

if (perSecond === undefined) {
  let next = from;
  const loop = async (): Promise<void> => {
    while (next < to) await count(next++, 20);
  };
  await Promise.all(Array.from({ length: 32 }, loop));
} else {
  // The first call may come before the pod has reached the relief pods.
  const calls = [count(from, 20)];
  await calls[0];
  const callNext = (): void => void calls.push(count(from + (calls.length % (to - from)), 0));
  const timer = setInterval(callNext, 1_000 / perSecond);
  await text(process.stdin);
  clearInterval(timer);
  await Promise.all(calls);
}
// Connections are kept: the process ends once everything is written.
process.stdout.write(`${JSON.stringify(tally)}\n`, () => process.exit(0));
