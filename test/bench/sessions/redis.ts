/** Redis as Debian has it: a server and its replica, over TCP with TLS. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import type { BenchPems } from "../transport/bench-credentials.ts";
import { startServer } from "../work/server.ts";
import type { Spawn } from "../work/system.ts";
import type { SessionClient } from "./load.ts";

/** A primary, its replica, and a client with one connection for each write in flight. */
export interface RedisPair extends SessionClient {
  close(): void;
}

/** @param connections the maximum number of writes in flight. */
export async function startRedisPair(
  spawn: Spawn,
  pems: BenchPems,
  connections: number,
): Promise<RedisPair> {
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
    startServer(spawn, "redis-server", (port, folder) => [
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
    serverPids: [...first.pids, ...second.pids],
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
    close: () => {
      for (const client of [reader, ...clients]) client.disconnect();
      second.close();
      first.close();
    },
  };
}
