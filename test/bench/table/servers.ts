/** Runs Debian's Redis and memcached, each behind a unix socket. */
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Redis } from "ioredis";
import { eventually } from "../../support/eventually.ts";

/** A place for sessions that another process keeps. */
export interface RemoteStore {
  get(key: string): Promise<Uint8Array | undefined>;
  set(key: string, value: Uint8Array): Promise<unknown>;
  close(): void;
}

/** Starts a server on a socket in a folder of its own. */
async function start(
  program: string,
  argumentsFor: (socket: string, folder: string) => readonly string[],
): Promise<{ readonly socket: string; close(): void }> {
  const folder = mkdtempSync(join(tmpdir(), "spillway-bench-"));
  const socket = join(folder, "socket");
  const child = spawn(program, argumentsFor(socket, folder), { stdio: "ignore" });
  const close = (): void => {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    await eventually(() => existsSync(socket), { what: `the socket of ${program}` });
  } catch (error) {
    close();
    throw error;
  }
  return { socket, close };
}

/** Redis that writes nothing to disk, by ioredis. */
export async function redisStore(): Promise<RemoteStore> {
  const server = await start("redis-server", (socket, folder) => [
    ...["--port", "0", "--unixsocket", socket, "--dir", folder, "--save", ""],
  ]);
  const client = new Redis(server.socket);
  return {
    get: async (key) => (await client.getBuffer(key)) ?? undefined,
    set: (key, value) => client.set(key, Buffer.from(value), "PX", 3_600_000),
    close: () => {
      client.disconnect();
      server.close();
    },
  };
}

/** memcached by its text protocol, one question at a time. */
export async function memcachedStore(): Promise<RemoteStore> {
  const server = await start("memcached", (socket) => ["-s", socket, "-u", "root", "-m", "512"]);
  const socket = connect(server.socket);
  return {
    get: async (key) => {
      const answer = await ask(socket, [`get ${key}\r\n`], "END\r\n");
      const begin = answer.indexOf("\r\n") + 2;
      return answer.length > 5 ? answer.subarray(begin, -7) : undefined;
    },
    set: (key, value) =>
      ask(socket, [`set ${key} 0 3600 ${String(value.length)}\r\n`, value, "\r\n"], "STORED\r\n"),
    close: () => {
      socket.destroy();
      server.close();
    },
  };
}

/** Writes a request, and reads until its answer ends. */
function ask(
  socket: Socket,
  parts: readonly (string | Uint8Array)[],
  end: string,
): Promise<Buffer> {
  return new Promise((resolve) => {
    let answer = Buffer.alloc(0);
    const read = (chunk: Buffer): void => {
      answer = Buffer.concat([answer, chunk]);
      if (!answer.subarray(-end.length).equals(Buffer.from(end))) return;
      socket.off("data", read);
      resolve(answer);
    };
    socket.on("data", read);
    socket.cork();
    for (const part of parts) socket.write(part);
    socket.uncork();
  });
}
