/** A manager of a session tier, whose sidecar is a server that says what a test wants. */
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { SessionCacheManager } from "../../sidecar/sdk/index.ts";
import { appServerOf } from "./app-server.ts";
import { memoryNode } from "./api-fixture.ts";
import { shmTable } from "./shm-folder.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** What a program asked. */
export interface TierCall {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** What it is answered. */
interface TierAnswer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** @default JSON of an object without members */
  readonly body?: object | string;
}

export interface TierSidecar {
  readonly socketPath: string;
  /** Every call, in order. */
  readonly calls: TierCall[];
  /** May be changed; undefined: the call is never answered. */
  answer: (call: TierCall) => TierAnswer | undefined;
}

/** Starts one that ends with the test. */
export async function tierSidecar(answer: TierSidecar["answer"]): Promise<TierSidecar> {
  const socketPath = join(temporaryFolder(), "app.sock");
  const sidecar: TierSidecar = { socketPath, answer, calls: [] };
  const server = createServer((request, response) => {
    const { method, url, headers } = request;
    const call = { method, url, headers };
    sidecar.calls.push(call);
    request.resume().once("end", () => {
      const answered = sidecar.answer(call);
      if (answered === undefined) return;
      const { status = 200, body = {} } = answered;
      response.writeHead(status, { "content-type": "application/json", ...answered.headers });
      response.end(typeof body === "string" ? body : JSON.stringify(body));
    });
  });
  server.listen(socketPath);
  await once(server, "listening");
  onTestFinished(() => {
    server.close();
    server.closeAllConnections();
  });
  return sidecar;
}

/** A manager that asks it, closed with the test. */
export function managerOf(
  { socketPath }: Pick<TierSidecar, "socketPath">,
  options: { readonly waitMs?: number; readonly readOnly?: boolean } = {},
): SessionCacheManager {
  const sessions = new SessionCacheManager({ sidecar: { socketPath, tier: "web" }, ...options });
  onTestFinished(() => sessions.close());
  return sessions;
}

/** A manager of a tier that pods share, and a real listener in front of sessions in memory. */
export async function sharedTier(options: { readonly readOnly?: boolean } = {}) {
  const table = shmTable();
  const maker = new SessionCacheManager({ table, create: true, entryCount: 10 });
  onTestFinished(() => maker.close());
  await maker.ready;
  const node = memoryNode();
  const service = node.sessions;
  const tiers = service.tiers().map((tier) => ({ ...tier, sharedTable: table }));
  vi.spyOn(service, "tiers").mockReturnValue(tiers);
  const socketPath = join(temporaryFolder(), "app.sock");
  /** @returns what stops it. */
  const start = async (): Promise<() => Promise<void>> => {
    const server = await appServerOf(node);
    onTestFinished(() => server.close(0));
    await server.listen(socketPath);
    return () => server.close(0);
  };
  const stop = await start();
  const sessions = managerOf({ socketPath }, options);
  await sessions.ready;
  /** Called once for each stream and each command. */
  const calls = vi.spyOn(service, "sessions");
  return { sidecar: { socketPath, start, stop, calls }, service, sessions, table };
}
