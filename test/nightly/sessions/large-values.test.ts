/** Bursts of the largest sessions. The front that reads them has its default memory limit. */
import { readFileSync } from "node:fs";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { canLimitMemory, limitMemory } from "../../support/memory-cgroup.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { open, socketCall } from "../../support/socket-client.ts";
import { type TierPlan, TierProcesses } from "../../support/tier-processes.ts";
import { codeOf, idsOf, TierUsers } from "./tier-users.ts";
import { startValkey } from "../../relief/valkey-servers.ts";

const memoryLimitBytes = 512 * 1_048_576;
const ids = idsOf("large", 200);
const burst = Array.from({ length: 2_000 }, (_, at) => ids[at % ids.length] ?? "");
const reader = "web-1";
const overloaded = "SESSIONS_AWAY";

const values = new Map(ids.map((id) => [id, Buffer.alloc(262_144, `${id} `)]));
const valueOf = (id: string) => values.get(id) ?? Buffer.alloc(0);
const resultOf = (id: string, value: Buffer | null | undefined) =>
  value?.equals(valueOf(id)) === true ? "right" : `wrong: ${value?.length} bytes`;

/** A tier that has the sessions, and calls that resolve with `right` or with what has happened. */
async function startTier(plan: Partial<TierPlan>) {
  const before = limitMemory(memoryLimitBytes);
  const beforeOf = (name: string) => (name === reader ? before : undefined);
  const tier = await TierProcesses.start({
    fronts: 2,
    reliefs: 3,
    isDirect: true,
    beforeOf,
    ...plan,
  });
  const users = new TierUsers(tier);
  onTestFinished(async () => {
    await users.close();
    await tier.end(reader, "SIGKILL");
    tier.close();
  });
  await tier.balanced();
  const sessions = users.at(reader);
  for (const [at, id] of ids.entries()) {
    await sessions.set(id, valueOf(id), { tags: [`user-${at % 10}`] });
  }
  const read = (id: string) => sessions.get(id).then((it) => resultOf(id, it), codeOf);
  const write = (id: string) => sessions.set(id, valueOf(id)).then(() => "right", codeOf);
  const list = (_: string, at: number) =>
    sessions
      .list({ tag: `user-${at % 10}`, values: true })
      .then(({ length }) => (length === 20 ? "right" : `wrong: ${length} sessions`), codeOf);
  const readByHttp = async (id: string): Promise<string> => {
    const path = `/v1/tiers/web/sessions/${id}`;
    const response = await open(tier.sidecarOf(reader).socketPath, { path }).response;
    const body = Buffer.concat(await response.toArray());
    return response.statusCode === 503 ? overloaded : resultOf(id, body);
  };
  const writeByHttp = async (id: string): Promise<string> => {
    const call = { method: "PUT", path: `/v1/tiers/web/sessions/${id}`, body: valueOf(id) };
    const headers = { "content-type": "application/octet-stream" };
    const { status } = await socketCall(tier.sidecarOf(reader).socketPath, { ...call, headers });
    return status === 503 ? overloaded : status === 204 ? "right" : `status ${status}`;
  };
  /** A slow machine may refuse a part of a burst as overload, but must recover. */
  const survives = async (what: string, calls: Promise<string>[]): Promise<void> => {
    const others = (await Promise.all(calls)).filter((it) => it !== "right" && it !== overloaded);
    expect(new Set(others), what).toEqual(new Set());
    await eventually(async () => (await read("large-0")) === "right", { what });
    expect(tier.crashes, what).toEqual([]);
    for (const name of [...tier.relays, ...tier.reliefs]) {
      expect(peakBytesOf(tier.pidOf(name)), `${name} after ${what}`).toBeLessThan(memoryLimitBytes);
    }
  };
  return { tier, read, write, list, readByHttp, writeByHttp, survives };
}

function peakBytesOf(pid: number): number {
  return 1_024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
}

function connect(tier: TierProcesses): Redis {
  const client = new Redis(tier.redisSocketOf(reader), { retryStrategy: null });
  onTestFinished(() => client.disconnect());
  return client.on("error", () => undefined);
}

/** @returns a function that reads on a connection of its own. Overload closes that. */
function redisReader(tier: TierProcesses): (id: string) => Promise<string> {
  const client = connect(tier);
  return (id) =>
    client.getBuffer(id).then(
      (value) => resultOf(id, value),
      (error: Error) => (client.status === "end" ? overloaded : error.message),
    );
}

const plans: Record<string, () => Promise<Partial<TierPlan>>> = {
  "relief pods": () => Promise.resolve({}),
  "relief pods behind a relay": () => Promise.resolve({ relays: 1 }),
  Valkey: async () => {
    const { port } = await startValkey([]);
    return { spec: { relief: { valkey: { address: `redis://127.0.0.1:${port}` } } } };
  },
};

const timeout = 300_000;

skipUnless(canLimitMemory(), "needs root and control groups")("with sessions of 256 KiB", () => {
  test.for(Object.entries(plans))(
    "in %s, 2,000 simultaneous reads end no sidecar, and neither do lists, writes or a failover",
    { timeout },
    async ([, planOf]) => {
      const { tier, read, write, list, readByHttp, writeByHttp, survives } = await startTier(
        await planOf(),
      );
      await survives("reads with the SDK", burst.map(read));
      await survives("reads over HTTP", burst.map(readByHttp));
      await survives("lists", burst.slice(0, 100).map(list));
      await survives("writes", burst.slice(0, 600).map(write));
      await survives("writes over HTTP", burst.slice(0, 600).map(writeByHttp));
      await tier.end("relief-0", "SIGKILL");
      const calls = burst.map(readByHttp);
      await Promise.all(calls);
      await tier.start("relief-0");
      await survives("reads during a failover", calls);
    },
  );

  test("2,000 simultaneous Redis reads or writes end no sidecar", { timeout }, async () => {
    const { tier, survives } = await startTier({
      spec: { redis: { port: 0 } },
    });
    const pipelined = burst.map(redisReader(tier));
    await survives("one connection", pipelined);
    expect(new Set(await Promise.all(pipelined))).toEqual(new Set(["right"]));
    await survives(
      "2,000 connections",
      burst.map((id) => redisReader(tier)(id)),
    );
    const write = (id: string) =>
      connect(tier)
        .set(id, valueOf(id))
        .then(
          () => "right",
          ({ message }: Error) => (/relief pods|closed|EPIPE/.test(message) ? overloaded : message),
        );
    await survives("writes on 2,000 connections", burst.map(write));
  });
});
