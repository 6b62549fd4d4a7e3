import { Queue, QueueEvents, Worker } from "bullmq";
import { Redis } from "ioredis";
import { eventually } from "../../support/eventually.ts";
import { missingProgram, startServer } from "./server.ts";
import { type BacklogSystem, concurrency, type Setup, type Spawn } from "./system.ts";

const program = "redis-server";
const queueName = "work";

/**
 * BullMQ over Redis with its default settings, but as many jobs at once as the other systems have.
 * Its best case: no TLS, no schema, Redis writes nothing to disk.
 */
export const bullSystem: BacklogSystem = {
  missing: () => missingProgram(program),
  prepare: (spawn) => startRedis(spawn),
  async produce(setup) {
    const add = adder(setup);
    const events = new QueueEvents(queueName, { connection: addressOf(setup) });
    await events.waitUntilReady();
    let onResult: (sizeBytes: number) => void = () => undefined;
    // A result counts once an add has been acknowledged for it, which may wait for the replica.
    const sizes: number[] = [];
    let acknowledged = 0;
    const report = (): void => {
      for (; acknowledged > 0 && sizes.length > 0; acknowledged -= 1) onResult(sizes.pop() ?? 0);
    };
    events.on("completed", ({ returnvalue }) => {
      sizes.push(String(returnvalue).length);
      report();
    });
    return {
      address: {},
      // An unhandled rejection ends the process: a refused job must not be taken for a slow one.
      add: (request) =>
        void add([request]).then(() => {
          acknowledged += 1;
          report();
        }),
      onResult: (listener) => {
        onResult = listener;
      },
      ready: () => Promise.resolve(),
    };
  },
  async provide(setup, _address, result) {
    const text = textOf(result);
    const options = { connection: addressOf(setup), concurrency };
    await new Worker(queueName, () => Promise.resolve(text), options).waitUntilReady();
  },
  adder,
  work(setup, slots, job) {
    const options = { connection: addressOf(setup), concurrency: slots };
    return new Worker(queueName, async () => job(), options);
  },
};

/**
 * The same with a replica. Each add waits for it with `WAIT`, so an acknowledged job survives the
 * loss of a server, as in Spillway's default. Workers do not wait for it.
 */
export const replicatedBullSystem: BacklogSystem = {
  ...bullSystem,
  async prepare(spawn) {
    const primary = await startRedis(spawn, "--repl-diskless-sync-delay", "0");
    const replica = await startRedis(spawn, "--replicaof", "127.0.0.1", String(primary.setup.port));
    const client = new Redis(addressOf(primary.setup));
    await eventually(async () => (await client.info("replication")).includes("state=online"));
    client.disconnect();
    return {
      setup: { ...primary.setup, detail: "WAIT" },
      pids: [...primary.pids, ...replica.pids],
      close: () => [primary, replica].forEach((it) => it.close()),
    };
  },
};

function startRedis(spawn: Spawn, ...more: string[]) {
  return startServer(spawn, program, (port, folder) => [
    ...["--bind", "127.0.0.1", "--port", String(port), "--dir", folder],
    ...["--save", "", "--daemonize", "no", ...more],
  ]);
}

function adder(setup: Setup): (requests: readonly Uint8Array[]) => Promise<void> {
  const connection = new Redis(addressOf(setup));
  const queue = new Queue(queueName, { connection });
  // The adds that return together share one WAIT.
  let shared: Promise<unknown> | undefined;
  const wait = async (): Promise<void> => {
    await new Promise(setImmediate);
    shared = undefined;
    await connection.wait(1, 0);
  };
  return async (requests) => {
    const jobs = requests.map((it) => ({ name: "job", data: textOf(it) }));
    await (jobs.length === 1 ? queue.add("job", jobs[0]?.data) : queue.addBulk(jobs));
    if (setup.detail === "WAIT") await (shared ??= wait());
  };
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

function addressOf({ port = 0 }: Setup): { host: string; port: number } {
  return { host: "127.0.0.1", port };
}
