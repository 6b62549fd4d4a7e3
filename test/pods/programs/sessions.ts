/** Calls for many sessions: `sessions.ts LOAD`. Prints a `Tally`. Both are JSON. */
import { setTimeout as delay } from "node:timers/promises";
import { type Answer, call } from "./call.ts";

/** Calls for the sessions `many-FROM` and on. */
export interface Load {
  readonly tier: string;
  /** `use` reads and touches, as a web framework does for each request. */
  readonly verb: "write" | "read" | "use" | "delete";
  /** @default 0 */
  readonly from?: number;
  /** The first one that is left out. */
  readonly to: number;
  readonly tag?: string;
  /** Of each value, about. Reads expect the same. @default 0 */
  readonly sizeBytes?: number;
  /**
   * Calls at a steady rate, round and round, and counts each answer. Absent: one call for each
   * session, 32 at a time, and again after 503.
   */
  readonly steady?: { readonly perSecond: number; readonly forMs: number };
}

/** What came of a load. */
export interface Tally {
  /** How often each status came; `wrong` is a value that nobody wrote. */
  statuses: Record<string, number>;
  /** Reads that the pod's own table answered. */
  ownReads: number;
  /** With all tries. */
  slowestMs: number;
  /** When the last call began that succeeded, ms since 1970; 0: none did. */
  lastGoodAtMs: number;
}

const load = JSON.parse(process.argv[2] ?? "") as Load;
const { tier, verb, from = 0, to, tag, sizeBytes = 0, steady } = load;
const tally: Tally = { statuses: {}, ownReads: 0, slowestMs: 0, lastGoodAtMs: 0 };

function isRight(value: { readonly index: number; readonly rest: string }, index: number): boolean {
  return value.index === index && value.rest.length === sizeBytes;
}

async function ask(index: number): Promise<Answer> {
  const path = `/v1/tiers/${tier}/sessions/many-${String(index)}`;
  if (verb === "delete") return call({ method: "DELETE", path });
  if (verb === "write") {
    const tags = tag === undefined ? undefined : { "spillway-tags": tag };
    const headers = { "content-type": "application/octet-stream", ...tags };
    return call({ method: "PUT", path, headers, body: { index, rest: "x".repeat(sizeBytes) } });
  }
  const found = await call({ path });
  if (found.headers["spillway-source"] === "front") tally.ownReads += 1;
  if (verb === "read" || found.status !== 200 || !isRight(found.body, index)) return found;
  return call({ method: "POST", path: `${path}/touch` });
}

async function count(index: number, retries: number, beganMs = Date.now()): Promise<void> {
  const { status, body } = await ask(index);
  tally.slowestMs = Math.max(tally.slowestMs, Date.now() - beganMs);
  if (status === 503 && retries > 0)
    return delay(500).then(() => count(index, retries - 1, beganMs));
  if (status < 300) tally.lastGoodAtMs = Math.max(tally.lastGoodAtMs, beganMs);
  const name = status === 200 && !isRight(body, index) ? "wrong" : String(status);
  tally.statuses[name] = (tally.statuses[name] ?? 0) + 1;
}

if (steady === undefined) {
  let next = from;
  const lane = async (): Promise<void> => {
    while (next < to) await count(next++, 100);
  };
  await Promise.all(Array.from({ length: 32 }, lane));
} else {
  const length = (steady.perSecond * steady.forMs) / 1_000;
  const calls = Array.from({ length }, async (_, turn) => {
    await delay((1_000 * turn) / steady.perSecond);
    await count(from + (turn % (to - from)), 0);
  });
  await Promise.all(calls);
}
// Connections are kept: the process ends once everything is written.
process.stdout.write(`${JSON.stringify(tally)}\n`, () => process.exit(0));
