/** A session tier of a real sidecar: over HTTP, and mapped by a program beside it. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { repository } from "../support/running-folder.ts";
import { shmTable } from "../support/shm-folder.ts";
import { type SocketCall, socketCall } from "../support/socket-client.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

/** Reads a session, writes another, as an application that maps the table. */
const program = `
import { SessionCacheManager } from "spillway";
const [socketPath, read, written] = process.argv.slice(1);
const sessions = new SessionCacheManager({ sidecar: { socketPath, tier: "web" } });
await sessions.ready;
console.log(JSON.stringify({ value: sessions.getLocal(read)?.toString() }));
await sessions.set(written, "by the program", { tags: ["user-1"] });
await sessions.close();
`;

/** A sidecar whose only work is to hold sessions. */
class TierSidecar {
  readonly memory = dirname(shmTable());
  readonly #folder = temporaryFolder();
  readonly socketPath = join(this.#folder, "app.sock");
  readonly #readyFile = join(this.#folder, "ready.json");
  #child: ChildProcess | undefined;

  configure(entryCount: number): void {
    const spec = { table: { entryCount, entrySizeBytes: 512 }, ttl: { idle: "10m" } };
    const config = {
      clusterId: "test",
      namespace: "default",
      nodeId: "web-0",
      identity: { noCa: true },
      stateFolder: this.#folder,
      listeners: {
        peer: { host: "127.0.0.1", port: 0 },
        admin: { host: "127.0.0.1", port: 0 },
        appSocket: this.socketPath,
        readyFile: this.#readyFile,
      },
      sharedMemoryFolder: this.memory,
      resources: [{ kind: "SessionTier", name: "web", spec: JSON.stringify(spec) }],
    };
    const file = join(this.#folder, "config.yaml");
    writeFileSync(`${file}.new`, JSON.stringify(config));
    renameSync(`${file}.new`, file);
  }

  async start(): Promise<void> {
    rmSync(this.#readyFile, { force: true });
    const main = join(repository, "dist/sidecar/main.js");
    const args = [main, "--config", join(this.#folder, "config.yaml")];
    const child = spawn(process.execPath, args, { stdio: ["ignore", "ignore", "inherit"] });
    this.#child = child;
    onTestFinished(() => void child.kill("SIGKILL"));
    await eventually(() => existsSync(this.#readyFile), { what: "the sidecar" });
  }

  /** @returns exit code or signal. */
  async end(signal: NodeJS.Signals): Promise<number | string | null> {
    const child = this.#child;
    child?.kill(signal);
    await eventually(() => child?.exitCode !== null || child.signalCode !== null, {
      what: "the end of the sidecar",
    });
    return child?.exitCode ?? child?.signalCode ?? null;
  }

  /** What the kubelet would be told. */
  async readiness(): Promise<string> {
    const { admin } = JSON.parse(readFileSync(this.#readyFile, "utf8"));
    return (await fetch(`http://127.0.0.1:${String(admin.port)}/readyz`)).text();
  }

  call(path: string, call: Omit<SocketCall, "path"> = {}) {
    return socketCall(this.socketPath, { ...call, path: `/v1/tiers/web${path}` });
  }

  program(read: string, written: string): unknown {
    const args = ["--input-type=module", "--eval", program, this.socketPath, read, written];
    return JSON.parse(execFileSync(process.execPath, args, { cwd: repository, encoding: "utf8" }));
  }
}

async function started(): Promise<TierSidecar> {
  const sidecar = new TierSidecar();
  sidecar.configure(1_000);
  await sidecar.start();
  return sidecar;
}

describe("a session tier", () => {
  test("has the same sessions over HTTP and for a program that maps its table", async () => {
    const sidecar = await started();
    const path = `/sessions/${encodeURIComponent("a/b \u4f60")}`;
    const written = await sidecar.call(path, { method: "PUT", body: "by HTTP" });
    expect(written.status).toBe(201);
    expect(sidecar.program("a/b \u4f60", "ann")).toEqual({ value: "by HTTP" });
    const found = await sidecar.call("/sessions/ann");
    expect([found.status, found.text]).toEqual([200, "by the program"]);
    expect(found.headers["spillway-ttl-remaining"]).toMatch(/^(10m|9m59s\d+ms)$/);
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ tag: "user-1" });
    expect((await sidecar.call("/revocations", { method: "POST", headers, body })).status).toBe(
      200,
    );
    expect((await sidecar.call("/sessions/ann")).status).toBe(404);
  });

  test("keeps its sessions when its sidecar is killed or stopped, and when it is resized", async () => {
    const sidecar = await started();
    await sidecar.call("/sessions/ann", { method: "PUT", body: "kept" });
    await sidecar.end("SIGKILL");
    await sidecar.start();
    expect((await sidecar.call("/sessions/ann")).text).toBe("kept");
    expect(await sidecar.end("SIGTERM")).toBe(0);
    await sidecar.start();
    expect((await sidecar.call("/sessions/ann")).text).toBe("kept");
    sidecar.configure(2_000);
    await eventually(async () => {
      const { capacity } = JSON.parse((await sidecar.call("")).text);
      return capacity >= 2_000;
    });
    expect((await sidecar.call("/sessions/ann")).text).toBe("kept");
    expect(readdirSync(sidecar.memory)).toContain("web.2");
  });

  test("is unchanged if its new configuration is refused, and readiness reports why", async () => {
    const sidecar = await started();
    await sidecar.call("/sessions/ann", { method: "PUT", body: "kept" });
    const ready = await sidecar.readiness();
    sidecar.configure(0);
    const why = /not used: .*web.*entryCount.* 0/;
    await eventually(async () => expect(await sidecar.readiness()).toMatch(why));
    expect((await sidecar.call("/sessions/ann")).text).toBe("kept");
    sidecar.configure(1_000);
    await eventually(async () => expect(await sidecar.readiness()).toBe(ready));
    expect((await sidecar.call("/sessions/ann")).text).toBe("kept");
  });
});
