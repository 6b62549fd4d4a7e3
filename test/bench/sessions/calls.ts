/**
 * Compares the other session calls, through the SDK and plain HTTP, with Redis as in writes.ts.
 * Reads are of sessions that the pod has cached, except for the miss.
 */
import { setTimeout as delay } from "node:timers/promises";
import { Pool } from "undici";
import { cpuTimeUs } from "../cpu-time.ts";
import { Fleet } from "./fleet.ts";
import { forEachIndex, measureLoad } from "./load.ts";
import {
  activeId,
  activeSessions,
  type Figures,
  measureCpu,
  type Part,
  type Pids,
  sdkClient,
  sdkSystem,
  type SessionClient,
  sessionValue,
} from "./part.ts";
import { redisSystem, startRedisPair } from "./redis.ts";

const httpSystem = "spillway, HTTP";

/** Latencies and rates that have no goal. */
export const measureCalls: Part = async ({ rounds, durationMs, warmCalls }, figures) => {
  await using fleet = await Fleet.start({ fronts: 2 });
  using redis = await startRedisPair(64);
  const sdk = sdkClient(fleet, await fleet.connect(0));
  const other = sdkClient(fleet, await fleet.connect(1));
  await using http = httpClient(fleet, sdk.pids);
  const clients = Object.entries({ [sdkSystem]: sdk, [httpSystem]: http, [redisSystem]: redis });
  for (const [, client] of clients) {
    await forEachIndex(Math.max(warmCalls / 2, activeSessions), 64, async (index) => {
      await client.set(activeId(index), sessionValue);
      await read(client, activeId(index));
    });
  }
  await forEachIndex(warmCalls / 2, 64, async (index) => {
    const id = `warm-${activeId(index)}`;
    await sdk.set(id, sessionValue);
    await read(other, id);
  });
  for (let round = 0; round < rounds; round += 1) {
    for (const [system, client] of clients) {
      await measureClient(system, client, durationMs / 2, figures);
    }
    await measureTwoPods(sdk, other, `round-${String(round)}`, figures);
    await measureSignIns(sdk, `new-${String(round)}`, durationMs, figures);
  }
  return [];
};

async function read(client: SessionClient, id: string): Promise<void> {
  if ((await client.get(id))?.length !== sessionValue.length) throw new Error("a session is lost");
}

async function measureClient(
  system: string,
  client: SessionClient,
  durationMs: number,
  figures: Figures,
): Promise<void> {
  const pids = { program: [process.pid], ...client.pids };
  const set = (index: number) => client.set(activeId(index), sessionValue);
  const get = (index: number) => read(client, activeId(index));
  const oneWrite = await measureLoad({ inFlight: 1, durationMs }, set);
  figures.add("write, 1 in flight, p50", system, "ms", oneWrite.medianMs);
  if (system === httpSystem) {
    const writes = await measureCpu(pids, { inFlight: 64, durationMs }, set);
    figures.add("writes, 64 in flight", system, "writes/s", writes.perSecond);
    figures.add("writes, 64 in flight, CPU", system, "µs/write", writes.cpuUs);
  }
  const oneRead = await measureLoad({ inFlight: 1, durationMs }, get);
  figures.add("read, 1 in flight, p50", system, "µs", oneRead.medianMs * 1_000);
  const reads = await measureCpu(pids, { inFlight: 64, durationMs }, get);
  figures.add("reads, 64 in flight", system, "reads/s", reads.perSecond);
  figures.add("reads, 64 in flight, CPU", system, "µs/read", reads.cpuUs);
}

/** A user signs in at one pod, is seen at another, and changes the session at the first. */
async function measureTwoPods(
  one: SessionClient,
  other: SessionClient,
  prefix: string,
  figures: Figures,
): Promise<void> {
  const steps = Object.entries({
    "write of a new session, p50": (id: string) => one.set(id, sessionValue),
    "miss, p50": (id: string) => read(other, id),
    "write that invalidates another pod, p50": (id: string) => one.set(id, sessionValue),
  });
  for (const [name, step] of steps) {
    const tookMs: number[] = [];
    await forEachIndex(101, 1, async (index) => {
      const startMs = performance.now();
      await step(`${prefix}-${String(index)}`);
      tookMs.push(performance.now() - startMs);
    });
    figures.add(name, sdkSystem, "ms", tookMs.toSorted((a, b) => a - b)[50] ?? Number.NaN);
  }
}

/** A light load, in which no two calls share a message or a transaction. */
async function measureSignIns(
  client: SessionClient,
  prefix: string,
  durationMs: number,
  figures: Figures,
): Promise<void> {
  const [front = 0] = client.pids["fronts"] ?? [];
  const reliefs = client.pids["relief pods"] ?? [];
  const frontUs = cpuTimeUs([front]);
  const reliefsUs = cpuTimeUs(reliefs);
  const startMs = performance.now();
  for (let atMs = 20; atMs <= 2 * durationMs; atMs += 20) {
    await client.set(`${prefix}-${String(atMs)}`, sessionValue);
    await delay(Math.max(0, startMs + atMs - performance.now()));
  }
  const tookMs = performance.now() - startMs;
  const add = (role: string, usedUs: number): void =>
    figures.add(
      `50 new sessions a second, CPU of ${role}`,
      sdkSystem,
      "millicores",
      usedUs / tookMs,
    );
  add("the front", cpuTimeUs([front]) - frontUs);
  add("a relief pod", (cpuTimeUs(reliefs) - reliefsUs) / reliefs.length);
}

function httpClient(fleet: Fleet, pids: Pids): SessionClient & AsyncDisposable {
  const { socketPath, tier } = fleet.sidecarOf(0);
  const pool = new Pool("http://localhost", { connect: { socketPath } });
  const call = async (method: "GET" | "PUT", id: string, value?: Buffer): Promise<Buffer> => {
    const path = `/v1/tiers/${tier}/sessions/${id}`;
    const { statusCode, body } = await pool.request({ method, path, body: value ?? null });
    if (statusCode >= 300) throw new Error(`${String(statusCode)}: ${await body.text()}`);
    return Buffer.from(await body.arrayBuffer());
  };
  return {
    pids,
    set: (id, value) => call("PUT", id, value),
    get: (id) => call("GET", id),
    [Symbol.asyncDispose]: () => pool.destroy(),
  };
}
