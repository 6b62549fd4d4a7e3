/** Connects a SessionCacheManager to a fake sidecar whose responses a test controls. */
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders } from "node:http";
import { join } from "node:path";
import { onTestFinished, vi } from "vitest";
import { SessionCacheManager } from "../../../../clients/typescript/index.ts";
import { appServerOf } from "../../../support/app-server.ts";
import { picturesNode } from "../../sidecar/api-fixture.ts";
import { shmTable } from "../../../support/shm-folder.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** A request from the program. */
export interface TierCall {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: IncomingHttpHeaders;
}

/** The response to a request. */
interface TierResponse {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  /** @default JSON of an object without members */
  readonly body?: object | string;
}

export interface TierSidecar {
  readonly socketPath: string;
  /** Every call, in order. */
  readonly calls: TierCall[];
  /** A test may replace this. If it returns undefined, the request gets no response. */
  respond: (call: TierCall) => TierResponse | undefined;
}

/** Starts one that ends with the test. */
export async function tierSidecar(respond: TierSidecar["respond"]): Promise<TierSidecar> {
  const socketPath = join(temporaryFolder(), "app.sock");
  const sidecar: TierSidecar = { socketPath, respond, calls: [] };
  const server = createServer((request, response) => {
    const { method, url, headers } = request;
    const call = { method, url, headers };
    sidecar.calls.push(call);
    request.resume().once("end", () => {
      const reply = sidecar.respond(call);
      if (reply === undefined) return;
      const { status = 200, body = {} } = reply;
      response.writeHead(status, { "content-type": "application/json", ...reply.headers });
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

/** A manager that uses this sidecar. It is closed when the test ends. */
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
  const creator = new SessionCacheManager({ table, create: true, entryCount: 10 });
  onTestFinished(() => creator.close());
  await creator.ready;
  const node = picturesNode();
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
