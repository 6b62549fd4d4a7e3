/** Tests graceful and abrupt shutdowns of `spillway up`, with real programs and a fake sidecar. */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { twoApps } from "../../support/example-folder.ts";
import { reservePort } from "../../support/ports.ts";
import { factsOf, isAlive, sharedMemoryFolderOf, prepareUp, startUp } from "./up-folder.ts";
import { processesOf, spillway, UpProcess } from "../../support/up-process.ts";

describe("stopping spillway up", () => {
  test("with Ctrl-C drains, stops programs, then sidecars, and leaves nothing behind", async () => {
    const up = await startUp();
    const { child } = await eventually(() => factsOf(up.folder, "web-0"));
    const [state = ""] = readdirSync(up.runtimeFolder);
    const memory = dirname(sharedMemoryFolderOf(up));
    // An open file stays readable when `up` removes its folder.
    const events = openSync(join(up.runtimeFolder, state, "events"), "a+");
    onTestFinished(() => closeSync(events));
    up.child.kill("SIGINT");
    expect(await up.ended).toBe(0);
    expect(
      readFileSync(events, "utf8")
        .split("\n")
        .map((line) => line.split(" ")[0])
        .slice(0, 6),
    ).toEqual([...["drain", "drain", "drain", "SIGTERM", "SIGTERM", "SIGTERM"]]);
    expect(readdirSync(up.runtimeFolder)).toEqual([]);
    expect(existsSync(memory)).toBe(false);
    expect(processesOf(up.runtimeFolder)).toEqual([]);
    expect(isAlive(child)).toBe(false);
    expect(spillway(["status", up.folder], up.runtimeFolder)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(`npx --no -- spillway up ${up.folder}\n`),
    });
  });

  test("with Ctrl-C kills a program that ignores SIGTERM", async () => {
    const stubborn = "process.on('SIGTERM', () => {}); setInterval(() => {}, 1000)";
    const up = await startUp({ apps: [{ ...twoApps[0], command: ["node", "-e", stubborn] }] });
    const pid = up.pidOf("web-0");
    up.child.kill("SIGINT");
    expect(await up.ended).toBe(0);
    expect(isAlive(pid)).toBe(false);
  });

  test("with kill -9 stops sidecars and programs too, and up can start again", async () => {
    const up = await startUp({ apps: [{ ...twoApps[0], replicas: 2 }] });
    const pids = ["web-0", "web-1"].flatMap((it) => [up.pidOf(it), up.sidecarPidOf(it)]);
    const memory = sharedMemoryFolderOf(up);
    writeFileSync(join(memory, "table"), "sessions");
    up.child.kill("SIGKILL");
    await eventually(() => !pids.some(isAlive), { what: "the end of programs and sidecars" });
    const again = new UpProcess({ folder: up.folder, runtimeFolder: up.runtimeFolder });
    await again.ready();
    expect(readdirSync(memory)).toEqual([]);
    again.child.kill("SIGINT");
    expect(await again.ended).toBe(0);
    expect(readdirSync(up.runtimeFolder)).toEqual([]);
    expect(existsSync(dirname(memory))).toBe(false);
  });

  test("during startup leaves nothing behind", async () => {
    const places = prepareUp({
      apps: [{ ...twoApps[0], port: await reservePort(), command: ["sleep", "60"] }],
    });
    const up = new UpProcess(places);
    await eventually(() => processesOf(places.runtimeFolder).length > 1);
    up.child.kill("SIGINT");
    expect(await up.ended).toBe(0);
    expect(readdirSync(places.runtimeFolder)).toEqual([]);
    expect(processesOf(places.runtimeFolder)).toEqual([]);
  });
});

describe("processes left over from an earlier run", () => {
  /** Kills `up` and its sidecars in one go, so that nobody ends the programs. */
  function abandonPrograms(up: UpProcess, names: readonly string[]): void {
    process.kill(up.child.pid ?? 0, "SIGSTOP");
    for (const name of names) process.kill(up.sidecarPidOf(name), "SIGKILL");
    up.child.kill("SIGKILL");
  }

  test("are stopped at the next start, unless their pid has been reused", async () => {
    const up = await startUp({ apps: [{ ...twoApps[0], replicas: 2 }] });
    const [state = ""] = readdirSync(up.runtimeFolder);
    const file = join(up.runtimeFolder, state, "run.json");
    const left = up.pidOf("web-0");
    const other = up.pidOf("web-1");
    abandonPrograms(up, ["web-0", "web-1"]);
    await up.ended;
    expect([left, other].map(isAlive)).toEqual([true, true]);
    const record = JSON.parse(readFileSync(file, "utf8"));
    expect(record.programs[1].process.pid).toBe(other);
    record.programs[1].process.startTime = "1";
    writeFileSync(file, JSON.stringify(record));
    const again = new UpProcess({ folder: up.folder, runtimeFolder: up.runtimeFolder });
    await again.ready();
    const alive = [left, other].map(isAlive);
    process.kill(-other, "SIGKILL");
    expect(alive).toEqual([false, true]);
    expect(again.stdout).toContain(`stopped processes of an earlier run: ${left}\n`);
  });
});
