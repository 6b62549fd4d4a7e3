/** The backends of a shared tier. The calls of each are delayed on the way to its storage. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { repository } from "../support/running-folder.ts";
import { seededDelays } from "./seeded-delays.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";
import type { TierPlan } from "../support/tier-processes.ts";
import { type OnEnd, startValkey, startValkeyCluster } from "./valkey-servers.ts";
import { blocksOf } from "../tidy/page-rules.ts";

/** Where a tier stores its sessions. */
export interface Backend {
  /** Whether the tier has `redis`, which one in a Valkey cannot have. */
  readonly hasRedis: boolean;
  /** Starts what the relief pods need. @returns what differs in the tier's plan. */
  readonly start: (onEnd: OnEnd) => Promise<Partial<TierPlan>>;
}

export const reliefPods: Backend = {
  hasRedis: true,
  start: async () => ({ nextDelayMs: seededDelays() }),
};

export const valkey: Backend = {
  hasRedis: false,
  start: async (onEnd) => {
    const { port } = await startValkey([], { onEnd });
    const proxy = await TcpProxy.open({ host: "127.0.0.1", port }, seededDelays());
    onEnd(() => proxy.close());
    const relief = { valkey: { address: `redis://127.0.0.1:${proxy.port}` } };
    return { isDirect: true, spec: { relief } };
  },
};

/** Its nodes announce their own ports, so no proxy can delay the calls. */
export const valkeyCluster: Backend = {
  hasRedis: false,
  start: async (onEnd) => {
    const [first] = await startValkeyCluster(onEnd);
    const relief = { valkey: { address: `redis://127.0.0.1:${first?.port}`, cluster: true } };
    return { isDirect: true, spec: { relief } };
  },
};

/** The SQLite store of docs/sessions/custom-relief.md. */
export const customStore: Backend = {
  hasRedis: true,
  start: async (onEnd) => {
    const folder = mkdtempSync("/dev/shm/spillway-store-");
    onEnd(async () => rmSync(folder, { recursive: true }));
    const page = readFileSync(join(repository, "docs/sessions/custom-relief.md"), "utf8");
    const block = blocksOf(page).find(({ text }) => text.startsWith("// sqlite-store.ts"));
    writeFileSync(join(folder, "sqlite-store.ts"), block?.text ?? "");
    // SQLite refuses one of two processes that change the journal mode at once.
    using db = new DatabaseSync(join(folder, "sessions.db"));
    db.exec("PRAGMA journal_mode = WAL");
    return {
      isDirect: true,
      reliefProgram: join(repository, "test/relief/custom-store-relief.ts"),
      envOf: () => ({ STORE_FOLDER: folder }),
    };
  },
};
