/** Starts servers that speak the Redis protocol on loopback, each in its own folder. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "iovalkey";
import { onTestFinished } from "vitest";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";

/** A server's port, and a client that is connected to it. */
export interface ValkeyServer {
  readonly port: number;
  readonly client: Redis;
  /** Ends it as SIGKILL would. */
  kill(): Promise<void>;
}

const program = process.env["VALKEY_SERVER"] ?? "redis-server";

/** Whether this machine has such a server. */
export function hasValkey(): boolean {
  return spawnSync(program, ["--version"]).status === 0;
}

/** Registers a function that ends a server. */
export type OnEnd = (end: () => Promise<void>) => void;

interface ServerOptions {
  /** @default a free one */
  readonly port?: number;
  /** It is a sentinel with this configuration. */
  readonly sentinel?: string;
  /** For the client of the test. @default none */
  readonly credentials?: { readonly username?: string | undefined; readonly password?: string };
  /** @default it ends with the test */
  readonly onEnd?: OnEnd | undefined;
}

/** Starts a server. @param more its further arguments. */
export async function startValkey(
  more: readonly string[] = [],
  { port, sentinel, credentials, onEnd = onTestFinished }: ServerOptions = {},
): Promise<ValkeyServer> {
  const own = port ?? (await reservePort());
  const folder = mkdtempSync(join(tmpdir(), "spillway-valkey-"));
  const config = join(folder, "sentinel.conf");
  if (sentinel !== undefined) writeFileSync(config, sentinel);
  const first =
    sentinel === undefined
      ? ["--save", "", "--repl-diskless-sync-delay", "0"]
      : [config, "--sentinel"];
  const args = [...first, "--port", String(own), "--bind", "127.0.0.1", "--dir", folder];
  const child: ChildProcess = spawn(program, [...args, ...more], {
    stdio: ["ignore", "pipe", "ignore"],
  });
  let log = "";
  child.stdout?.on("data", (data) => (log += String(data)));
  const ended = once(child, "exit");
  const client = new Redis({
    ...credentials,
    port: own,
    retryStrategy: () => 50,
    maxRetriesPerRequest: null,
  });
  client.on("error", () => undefined);
  const kill = async (): Promise<void> => {
    client.disconnect();
    child.kill("SIGKILL");
    await ended;
    rmSync(folder, { recursive: true, force: true });
  };
  onEnd(kill);
  const isUp = await Promise.race([client.ping().then(() => true), ended.then(() => false)]);
  if (!isUp) throw new Error(`${program} ended at its start:\n${log}`);
  return { port: own, client, kill };
}

/** Starts a replica, and waits until it has caught up. @param port that it dials. */
export async function startReplica(
  master: ValkeyServer,
  { port = master.port, more = [] as readonly string[] } = {},
): Promise<ValkeyServer> {
  const replica = await startValkey(["--replicaof", "127.0.0.1", String(port), ...more]);
  const isOnline = new RegExp(`port=${replica.port},state=online`);
  await eventually(async () => isOnline.test(await master.client.info("replication")));
  // Redis sends writes to a replica that is online only after its first acknowledgement, which can
  // take a second. A message is replicated like a write, and leaves no key.
  await master.client.publish("probe", "");
  const offsetOf = async ({ client }: ValkeyServer): Promise<number> =>
    Number(/master_repl_offset:(\d+)/.exec(await client.info("replication"))?.[1]);
  const offset = await offsetOf(master);
  await eventually(async () => (await offsetOf(replica)) >= offset);
  return replica;
}

/** Starts a sentinel for the master `shop`, and waits until it could promote each replica. */
export async function startSentinel(master: ValkeyServer, replicas: number): Promise<ValkeyServer> {
  const monitor = `sentinel monitor shop 127.0.0.1 ${master.port} 1`;
  const sentinel = await startValkey([], {
    sentinel: `${monitor}\nsentinel down-after-milliseconds shop 2000\n`,
  });
  await eventually(async () => {
    const known = (await sentinel.client.call("SENTINEL", "REPLICAS", "shop")) as string[][];
    return known.filter((it) => it[it.indexOf("runid") + 1] !== "").length === replicas;
  });
  return sentinel;
}

const slots = 16_384;

/** Three masters with a replica each, that know each other. The masters come first. */
export async function startValkeyCluster(onEnd?: OnEnd): Promise<readonly ValkeyServer[]> {
  const more = ["--cluster-enabled", "yes", "--cluster-node-timeout", "2000"];
  const servers = await Promise.all(
    Array.from({ length: 6 }, async () => {
      // By default it is the port + 10,000, which any connection of this machine may have taken.
      const busPort = String(await reservePort());
      return { ...(await startValkey([...more, "--cluster-port", busPort], { onEnd })), busPort };
    }),
  );
  const [first, ...others] = servers;
  const masters = servers.slice(0, 3);
  await Promise.all(
    masters.map(({ client }, index) => {
      const [from, to] = [index, index + 1].map((it) => Math.floor((it * slots) / masters.length));
      return client.call("CLUSTER", "ADDSLOTSRANGE", String(from), String((to ?? 0) - 1));
    }),
  );
  // Nodes with equal epochs raise them by gossip. A replica that has missed the last raise of its
  // master gets no vote when that master dies.
  await Promise.all(
    servers.map(({ client }, index) => client.call("CLUSTER", "SET-CONFIG-EPOCH", index + 1)),
  );
  for (const { port, busPort } of others) {
    await first?.client.call("CLUSTER", "MEET", "127.0.0.1", String(port), busPort);
  }
  await Promise.all(
    servers.slice(3).map(async ({ client }, index) => {
      const id = String(await masters[index]?.client.call("CLUSTER", "MYID"));
      await eventually(async () => (await client.call("CLUSTER", "REPLICATE", id)) === "OK");
      await eventually(async () =>
        (await client.info("replication")).includes("master_link_status:up"),
      );
    }),
  );
  await eventually(async () => {
    const states = servers.map(({ client }) => client.call("CLUSTER", "INFO"));
    return (await Promise.all(states)).every((it) => String(it).includes("cluster_state:ok"));
  });
  return servers;
}
