/**
 * Runs the thumbnails example under faults, on real processes. `npm run torture` runs the same
 * campaign at full size.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import sharp from "sharp";
import { describe, expect, it, onTestFinished } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { copyExample, type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { tortureThumbnails } from "../../torture/thumbnails.ts";

async function start(folder: string, port: number): Promise<RunningFolder> {
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  return running;
}

async function uploadOne(port: number): Promise<number> {
  const image = await sharp({
    create: { width: 400, height: 300, channels: 3, background: "#3060c0" },
  })
    .png()
    .toBuffer();
  const url = `http://127.0.0.1:${String(port)}/thumbnails?width=128`;
  const response = await fetch(url, { method: "POST", body: new Uint8Array(image) });
  const body = Buffer.from(await response.arrayBuffer());
  expect(response.status, body.toString("utf8").slice(0, 500)).toBe(200);
  return (await sharp(body).metadata()).width;
}

/** Pids of all programs and sidecars of a folder, and the folder of its sockets. */
function tracesOf(running: RunningFolder): { pids: number[]; stateFolder: string } {
  const { programs } = running.status();
  const pids = programs.flatMap(({ pid, sidecar }) => [pid, sidecar.pid]);
  const [first] = programs;
  if (first === undefined) throw new Error("no programs");
  return {
    pids: pids.filter((pid) => pid !== null),
    stateFolder: dirname(first.sidecar.socketPath),
  };
}

function alive(pid: number): boolean {
  try {
    // A zombie has ended; only its parent has not looked yet.
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${String(pid)}/status`, "utf8"));
  } catch {
    return false;
  }
}

/** Of the folder with this state; other tests have theirs. */
function sharedMemory(stateFolder: string): string[] {
  const folder = "/dev/shm";
  const hash8 = stateFolder.slice(-8);
  return existsSync(folder) ? readdirSync(folder).filter((name) => name.endsWith(hash8)) : [];
}

describe("thumbnails under faults", () => {
  it("gives every upload its thumbnail while workers and their sidecars are killed", {
    timeout: 120_000,
  }, async () => {
    const report = await tortureThumbnails({
      uploads: 30,
      kills: 6,
      killEveryMs: 1_500,
      seed: 7,
    });
    expect(report.wrong).toEqual([]);
    expect(report.right).toBe(30);
    expect(report.doubled).toBe(0);
    expect(report.outcomes).toBe(30);
    expect(report.kills).toBeGreaterThanOrEqual(6);
  });

  it("workers take work again when their Capability is back", async () => {
    const { folder, port } = await copyExample("thumbnails");
    const running = await start(folder, port);
    expect(await uploadOne(port)).toBe(128);
    const file = join(folder, "capability.yaml");
    const manifest = readFileSync(file, "utf8");
    writeFileSync(file, manifest.replace("thumbnails-worker", "nobody"));
    await eventually(() => running.status().demands[0]?.workers.length === 0);
    writeFileSync(file, manifest);
    expect(await uploadOne(port)).toBe(128);
  });

  it("up restarts after kill -9, which stops all children; Ctrl-C cleans up", {
    timeout: 120_000,
  }, async () => {
    const { folder, port } = await copyExample("thumbnails");
    const first = await start(folder, port);
    const killed = tracesOf(first);
    expect(killed.pids.length).toBe(11);
    expect(killed.pids.filter(alive)).toEqual(killed.pids);
    await first.end("SIGKILL");
    await eventually(() => killed.pids.filter(alive).length === 0, {
      what: "the end of sidecars and programs",
    });

    const second = await start(folder, port);
    expect(await uploadOne(port)).toBe(128);
    const { pids, stateFolder } = tracesOf(second);
    expect(pids.length).toBe(11);
    expect(pids.filter(alive)).toEqual(pids);
    expect(sharedMemory(stateFolder)).toHaveLength(1);
    expect(stateFolder.startsWith(process.env["XDG_RUNTIME_DIR"] ?? tmpdir())).toBe(true);
    const code = await second.end("SIGINT");
    expect(code).toBe(0);
    expect(pids.filter(alive)).toEqual([]);
    expect(existsSync(stateFolder)).toBe(false);
    expect(sharedMemory(stateFolder)).toEqual([]);
  });
});
