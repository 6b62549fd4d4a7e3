/** A tier under `spillway up` whose Valkey begins to evict while it runs. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, beforeEach, expect, test } from "vitest";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { eventually } from "../support/eventually.ts";
import { tierManifest } from "../support/manifests.ts";
import { reservePort } from "../support/ports.ts";
import { type RunningFolder, runCli, startFolder } from "../support/running-folder.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { hasValkey, startValkey, type ValkeyServer } from "./valkey-servers.ts";

const program = `require("node:http")
  .createServer((_, response) => response.end())
  .listen(process.env.PORT, "127.0.0.1");`;

skipUnless(hasValkey(), "needs redis-server")("a tier whose Valkey may evict", () => {
  let server: ValkeyServer;
  let up: RunningFolder;
  let sessions: SessionCacheManager;

  beforeAll(async () => {
    server = await startValkey(["--maxmemory", "100mb"], { onEnd: () => undefined });
    return () => server.kill();
  });
  beforeAll(async () => {
    const folder = mkdtempSync(join(tmpdir(), "spillway-evicting-"));
    const port = await reservePort();
    const labels = { app: "web" };
    const tier = tierManifest(({ spec }) => {
      spec.relief = { valkey: { address: `valkey://127.0.0.1:${server.port}` } };
    });
    const app = { name: "web", labels, command: [process.execPath, "--eval", program], port };
    writeFileSync(join(folder, "tier.yaml"), JSON.stringify(tier));
    writeFileSync(join(folder, "apps.yaml"), JSON.stringify({ apps: [app] }));
    up = await startFolder(folder, port);
    const socketPath = up.status().programs.find(({ name }) => name === "web")?.sidecar.socketPath;
    sessions = new SessionCacheManager({ sidecar: { socketPath, tier: "carts" } });
    return () => sessions.close().then(() => up.remove());
  }, 180_000);
  beforeAll(async () => void (await eventually(() => sessions.set("first", "a"))));

  const setPolicy = (policy: string) => server.client.config("SET", "maxmemory-policy", policy);
  const uncertain = {
    code: "REVOCATION_UNCERTAIN",
    message: expect.stringMatching(/volatile-lru/),
  };
  beforeEach(async () => void (await setPolicy("volatile-lru")));

  test("a revocation by tag ends what it finds, and then fails", async () => {
    await sessions.set("of ann", "a", { tags: ["ann"] });
    await expect(sessions.revoke({ tag: "ann" })).rejects.toMatchObject(uncertain);
    expect(await sessions.get("of ann")).toBeUndefined();
    await setPolicy("noeviction");
    expect(await sessions.revoke({ tag: "ann" })).toMatchObject({ count: 0 });
  });

  test("a revocation that misses a thief reports no success, and his id can be revoked", async () => {
    await sessions.set("thief", "a", { tags: ["bea"] });
    // The server would choose these keys first.
    await server.client.del(await server.client.keys("*:tag:*"));
    await expect(sessions.revoke({ tag: "bea" })).rejects.toMatchObject(uncertain);
    expect(await sessions.get("thief")).toBeDefined();
    await sessions.revoke({ id: "thief" });
    expect(await sessions.get("thief")).toBeUndefined();
  });

  test("the command, which revokes by HTTP, lists what it has ended, and fails", async () => {
    await sessions.set("of cleo", "a", { tags: ["cleo"] });
    const { code, stdout } = runCli([
      "sessions",
      up.folder,
      "carts",
      "cleo",
      "--end",
      "all",
      "--json",
    ]);
    expect(JSON.parse(stdout)).toEqual({
      ended: [sessions.handleOf("of cleo")],
      problems: [expect.stringMatching(/REVOCATION_UNCERTAIN.*volatile-lru/)],
    });
    expect(code).toBe(1);
  });

  test("status names the policy for as long as the server may evict", async () => {
    const isReported = () => up.status().problemCodes.includes("STORE_MAY_EVICT");
    await eventually(isReported);
    expect(up.status().problems.join()).toContain("volatile-lru");
    await setPolicy("noeviction");
    await eventually(() => !isReported());
  });
});
