/**
 * A real Redis loses acknowledged writes while programs use real sidecars. The loss enters the
 * history as a write of the state that it has left, and the reads of the next 5 s are taken out.
 * The rest must be linearizable.
 */
import { expect, onTestFinished, test } from "vitest";
import type { SessionCacheManager } from "../../../clients/typescript/index.ts";
import { decodeRecord } from "../../../sidecar/sessions/store/record-bytes.ts";
import { revisionBytes } from "../../../sidecar/sessions/store/valkey-store.ts";
import { findViolation } from "../../linearizability/checker.ts";
import type { Action, Operation } from "../../linearizability/history.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { TierProcesses } from "../../support/tier-processes.ts";
import { codeOf, TierUsers } from "./tier-users.ts";
import {
  hasValkey,
  startReplica,
  startSentinel,
  startValkey,
  type ValkeyServer,
} from "../../relief/valkey-servers.ts";

const promisedMs = 5_000;
const busyKeys = ["ann", "bea", "cleo"];
/** Only the test writes it, so that nothing invalidates its cache entries. */
const quietKey = "quiet";

/** A program at each front. Each value begins with its key. */
class Programs {
  readonly history: Operation[] = [];
  readonly #users: TierUsers;
  readonly #random = new SeededRandom(1);
  readonly #running: readonly Promise<void>[];
  #values = 0;
  #isStopped = false;

  private constructor(tier: TierProcesses) {
    this.#users = new TierUsers(tier);
    this.#running = tier.fronts.map((front) => this.#run(front));
  }

  static async start(valkey: Json): Promise<Programs> {
    const tier = await TierProcesses.start({ fronts: 3, reliefs: 3, spec: { relief: { valkey } } });
    onTestFinished(tier.close);
    const programs = new Programs(tier);
    onTestFinished(() => programs.stop());
    await programs.untilWritesAfter(performance.now());
    return programs;
  }

  async untilWritesAfter(fromMs: number): Promise<void> {
    const counts = ({ kind, startMs, endMs }: Operation): boolean =>
      kind !== "get" && startMs > fromMs && endMs !== null;
    await eventually(() => this.history.filter(counts).length >= 60);
  }

  /** Writes the quiet key, and waits until every front serves it from its cache. */
  async writeQuietKey(): Promise<void> {
    await eventually(() => this.#put("web-0", quietKey));
    const fronts = ["web-0", "web-1", "web-2"].map((it) => this.#users.at(it));
    await eventually(() => fronts.every((it) => Buffer.isBuffer(it.getLocal(quietKey))));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#running);
    await this.#users.close();
  }

  async #run(front: string): Promise<void> {
    const step = async (): Promise<boolean> => {
      const key = this.#random.pick(busyKeys);
      const roll = this.#random.next();
      await this.#get(front, quietKey);
      const read = await this.#get(front, key);
      if (roll < 0.15) await this.#put(front, key);
      else if (roll < 0.3 && read !== undefined) {
        const value = this.#valueFor(key);
        const expected = read.entry?.value.toString() ?? null;
        await this.#write(front, key, { kind: "cas", expected, value, succeeded: false }, (it) =>
          it.compareAndSet(key, read.entry?.version, value),
        );
      }
      return this.#isStopped;
    };
    while (!(await step())) await new Promise((resolve) => setTimeout(resolve, 10));
  }

  async #get(client: string, key: string) {
    const startMs = performance.now();
    const sessions = this.#users.at(client);
    const read = await sessions.getEntry(key).then((entry) => ({ entry }), unlessUnavailable);
    if (read === undefined) return undefined;
    const value = read.entry?.value.toString() ?? null;
    this.history.push({ kind: "get", value, key, client, startMs, endMs: performance.now() });
    return read;
  }

  #put(client: string, key: string): Promise<boolean> {
    const value = this.#valueFor(key);
    return this.#write(client, key, { kind: "put", value }, (it) => it.set(key, value));
  }

  async #write(
    client: string,
    key: string,
    action: Action,
    call: (sessions: SessionCacheManager) => Promise<unknown>,
  ): Promise<boolean> {
    const startMs = performance.now();
    const result = await call(this.#users.at(client)).then(
      (version) => ({ succeeded: version !== undefined, endMs: performance.now() }),
      unlessUnavailable,
    );
    this.history.push({ ...action, key, client, startMs, endMs: null, ...result });
    return result !== undefined;
  }

  #valueFor(key: string): string {
    return `${key} ${(this.#values += 1)}`;
  }
}

function unlessUnavailable(error: unknown): undefined {
  if (!["SESSIONS_AWAY", "TABLE_BUSY"].includes(codeOf(error))) throw error;
  return undefined;
}

async function valuesAt({ client }: ValkeyServer): Promise<string[]> {
  const keys = await client.keysBuffer("spillway:*:session:*");
  const records = await Promise.all(keys.map((key) => client.getBuffer(key)));
  return records.map((bytes) =>
    String(bytes && decodeRecord(bytes.subarray(revisionBytes))?.value),
  );
}

/** @param left the values that the server has after `lose`. */
async function expectRecovery(programs: Programs, left: string[], lose: () => Promise<unknown>) {
  const startMs = performance.now();
  await lose();
  const endMs = performance.now();
  await programs.untilWritesAfter(startMs + promisedMs + 500);
  await programs.stop();
  const losses = [...busyKeys, quietKey].map((key): Operation => {
    const value = left.find((it) => it.startsWith(key));
    const action: Action = value === undefined ? { kind: "delete" } : { kind: "put", value };
    return { ...action, key, client: "server", startMs, endMs };
  });
  const mayBeStale = (it: Operation): boolean =>
    it.kind === "get" && (it.endMs ?? 0) >= startMs && it.startMs <= startMs + promisedMs;
  const history = programs.history.filter((it) => !mayBeStale(it));
  expect(findViolation([...history, ...losses])).toBeUndefined();
  // Acknowledged writes were really lost.
  expect(findViolation(history)).toBeDefined();
}

skipUnless(hasValkey(), "needs redis-server")("5 s after Redis has lost writes", () => {
  test("by FLUSHALL, no pod serves them and calls are linearizable", async () => {
    const server = await startValkey();
    const programs = await Programs.start({ address: `redis://127.0.0.1:${server.port}` });
    // By then the first primaries have handed their partitions back, which recalls all entries.
    await programs.untilWritesAfter(performance.now() + 2_500);
    await programs.writeQuietKey();
    await expectRecovery(programs, [], () => server.client.flushall());
  });

  test("in a Sentinel failover, no pod serves them and calls are linearizable", async () => {
    const master = await startValkey();
    const proxy = await TcpProxy.open({ host: "127.0.0.1", port: master.port });
    onTestFinished(() => proxy.close());
    // One replica confirms the writes, and the other is promoted.
    await startReplica(master, { more: ["--replica-priority", "0"] });
    const lagging = await startReplica(master, { port: proxy.port });
    const { port } = await startSentinel(master, 2);
    const programs = await Programs.start({
      address: `redis://127.0.0.1:${port}`,
      sentinel: "shop",
    });
    await programs.writeQuietKey();
    proxy.freeze();
    await programs.untilWritesAfter(performance.now());
    await programs.writeQuietKey();
    await expectRecovery(programs, await valuesAt(lagging), () => master.kill());
  });
});
