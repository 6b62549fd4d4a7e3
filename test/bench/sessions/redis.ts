/** Runs Debian's Redis as a server and a replica, over TCP with TLS. */
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { makePems } from "../transport/bench-credentials.ts";
import { missingProgram, startServer } from "../work/server.ts";
import type { SessionClient } from "./part.ts";

/** The name of the rival in the report. */
export const redisSystem = "redis-server";

/** Starts a server. @throws {Error} when Redis is not installed. */
export function startRedis(argsOf: Parameters<typeof startServer>[2]) {
  const missing = missingProgram("redis-server");
  if (missing !== undefined) throw new Error(missing);
  const quietly = (program: string, args: readonly string[]) =>
    spawn(program, args, { stdio: "ignore" });
  return startServer(quietly, "redis-server", argsOf);
}

/** A primary, its replica, and a client with one connection for each write in flight. */
type RedisPair = SessionClient & Disposable;

/** @param connections the maximum number of writes in flight. */
export async function startRedisPair(connections: number): Promise<RedisPair> {
  const pems = await makePems();
  const tlsOf = (folder: string): readonly string[] => {
    mkdirSync(folder, { recursive: true });
    const files = {
      ca: pems.authority,
      cert: pems.server.certificate,
      key: pems.server.privateKey,
    };
    return Object.entries(files).flatMap(([name, pem]) => {
      const file = join(folder, `${name}.pem`);
      writeFileSync(file, pem, { mode: 0o600 });
      return [`--tls-${name === "ca" ? "ca-cert" : name}-file`, file];
    });
  };
  const start = (more: readonly string[]) =>
    startRedis((port, folder) => [
      ...["--port", "0", "--tls-port", String(port), "--dir", folder, "--save", ""],
      ...["--tls-replication", "yes", "--repl-diskless-sync-delay", "0", ...tlsOf(folder), ...more],
    ]);
  const first = await start([]);
  const port = first.setup.port ?? 0;
  const second = await start(["--replicaof", "127.0.0.1", String(port)]);
  const tls = {
    ca: pems.authority,
    cert: pems.client.certificate,
    key: pems.client.privateKey,
    // The certificates name nodes, not hosts.
    checkServerIdentity: () => undefined,
  };
  const clients = Array.from({ length: connections }, () => new Redis({ port, tls }));
  // `WAIT` blocks its connection. Reads share one, which lets the client pipeline them.
  const idle = [...clients];
  const reader = new Redis({ port, tls });
  return {
    pids: { servers: [...first.pids, ...second.pids] },
    get: async (key) => (await reader.getBuffer(key)) ?? undefined,
    set: async (key, value) => {
      const client = idle.pop();
      if (client === undefined) throw new Error("more writes are in flight than connections exist");
      const [, copies] = await Promise.all([
        client.set(key, value, "PX", 1_800_000),
        client.wait(1, 10_000),
      ]);
      idle.push(client);
      if (copies !== 1) throw new Error("the replica did not answer");
    },
    [Symbol.dispose]: () => {
      for (const client of [reader, ...clients]) client.disconnect();
      second.close();
      first.close();
    },
  };
}
