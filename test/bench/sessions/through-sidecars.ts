/** Shared sessions as a program in a pod gets them: a real sidecar, and three relief pods. */
import { Pool } from "undici";
import { SessionCacheManager } from "../../../sidecar/sdk/index.ts";
import { eventually } from "../../support/eventually.ts";
import { tierManifest } from "../../support/manifests.ts";
import { type Sidecars, startSidecars } from "../sidecars.ts";
import type { Spawn } from "../work/system.ts";
import type { SessionClient } from "./load.ts";

const tier = "carts";

/** The sidecar of one pod, and two ways to use it. */
export interface SidecarClients {
  readonly sdk: SessionClient;
  readonly http: SessionClient;
  close(): Promise<void>;
}

/**
 * Starts the sidecar and the relief pods, and waits until they acknowledge a first write.
 * @throws {Error} when the start or that write takes more than a minute.
 */
export async function startSidecarClients(spawn: Spawn): Promise<SidecarClients> {
  const manifest = tierManifest((it) => {
    it.spec.relief = {};
  });
  const plan = { programs: ["web"], manifests: [manifest], flags: ["--relief", "3"] };
  const sidecars = await startSidecars(spawn, plan);
  const [socketPath = ""] = sidecars.socketPaths;
  const sessions = new SessionCacheManager({ sidecar: { socketPath, tier } });
  const pool = new Pool("http://localhost", { connect: { socketPath } });
  const close = async (): Promise<void> => {
    await Promise.all([sessions.close(), pool.destroy()]);
    await sidecars.close();
  };
  const sdk: SessionClient = {
    serverPids: sidecars.pids,
    set: (id, value) => sessions.set(id, value),
    get: (id) => sessions.get(id),
  };
  try {
    await eventually(async () => {
      await sdk.set("first", Buffer.alloc(1));
      return true;
    });
  } catch (error) {
    await close();
    throw error;
  }
  return { sdk, http: httpClient(pool, sidecars), close };
}

function httpClient(pool: Pool, { pids }: Sidecars): SessionClient {
  const call = async (method: "GET" | "PUT", id: string, value?: Buffer): Promise<Buffer> => {
    const path = `/v1/tiers/${tier}/sessions/${id}`;
    const { statusCode, body } = await pool.request({ method, path, body: value ?? null });
    if (statusCode >= 300) throw new Error(`${String(statusCode)}: ${await body.text()}`);
    return Buffer.from(await body.arrayBuffer());
  };
  return {
    serverPids: pids,
    set: (id, value) => call("PUT", id, value),
    get: (id) => call("GET", id),
  };
}
