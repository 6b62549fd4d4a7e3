/** Tests the shipped `spillway up` in isolation, with real programs and a fake sidecar. */
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { stringify } from "yaml";
import { nameFolder } from "../../../cli/up/folder-name.ts";
import { memoryFolderOf } from "../../../cli/up/state/state-folder.ts";
import { eventually } from "../../support/eventually.ts";
import { twoApps } from "../../support/example-folder.ts";
import { demandManifest, type Json, tierManifest } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import {
  factsOf,
  isAlive,
  sharedMemoryFolderOf,
  prepareUp,
  startUp,
  type UpFolders,
} from "./up-folder.ts";
import { spillway, UpProcess } from "../../support/up-process.ts";

const ofOneReplica = ["SPILLWAY_SOCKET", "SPILLWAY_REDIS_SOCKET", "SPILLWAY_REDIS_URL", "PORT"];

describe("spillway up", () => {
  let up: UpProcess & UpFolders;
  let port = 0;
  /** What the shared one needs at its end, the last first. */
  const ends: (() => Promise<void>)[] = [];
  const atEnd = (end: () => Promise<void>): void => void ends.unshift(end);
  beforeAll(async () => {
    port = await reservePort();
    const apps = [{ ...twoApps[0], port, replicas: 2, env: { COLOUR: "blue" } }, twoApps[1]];
    const files = { "tier.yaml": stringify(tierManifest()) };
    for (const name of ["SECRET", "COLOUR", ...ofOneReplica]) vi.stubEnv(name, "of the shell");
    up = await startUp({ apps, files }, atEnd);
    vi.unstubAllEnvs();
  });
  afterAll(async () => {
    for (const end of ends) await end();
  });

  test("passes the shell's variables to programs, but neither stale ones nor any to sidecars", async () => {
    const { env } = await eventually(() => factsOf(up.folder, "worker-0"));
    const inherited = Object.keys(env).filter((name) => env[name] === "of the shell");
    expect(inherited.sort()).toEqual(["COLOUR", "SECRET"]);
    const ofSidecar = readFileSync(`/proc/${up.sidecarPidOf("worker-0")}/environ`, "utf8");
    expect(ofSidecar).not.toContain("of the shell");
  });

  test("gives each program its own env and Spillway's variables, whatever the shell has", async () => {
    const { env } = factsOf(up.folder, "web-0");
    expect(env["COLOUR"]).toBe("blue");
    expect(env["PATH"]?.split(":")[0]).toBe(dirname(process.execPath));
    expect(env["PORT"]).toBe(String(port));
    expect(env["SPILLWAY_SOCKET"]).toBe(up.program("web-0").sidecar.socketPath);
    expect(Number(factsOf(up.folder, "web-1").env["PORT"])).toBeGreaterThan(port);
    expect(up.stdout).toContain(`try:\n  open http://127.0.0.1:${port} in a browser\n`);
    expect(await (await fetch(`http://127.0.0.1:${port}`)).text()).toBe("web-0");
  });

  test("prints where Prometheus finds each sidecar, with the labels of a pod", () => {
    const [, file = ""] = /metrics: .* in (\S+)/.exec(up.stdout) ?? [];
    const { programs } = JSON.parse(
      spillway(["status", up.folder, "--json"], up.runtimeFolder).stdout,
    );
    expect(JSON.parse(readFileSync(file, "utf8"))).toEqual(
      programs.map(({ name, replica, sidecar }: Json) => ({
        targets: [new URL(sidecar.adminUrl).host],
        labels: { namespace: nameFolder(up.folder).namespace, pod: `${name}-${replica}` },
      })),
    );
  });

  test("stores its state where other users cannot read it", async () => {
    const [state = ""] = readdirSync(up.runtimeFolder);
    const path = join(up.runtimeFolder, state);
    expect(statSync(path).mode & 0o777).toBe(0o700);
    expect(statSync(join(path, "web-0/private-key.pem")).mode & 0o777).toBe(0o600);
    expect(statSync(join(path, "cluster-key")).mode & 0o777).toBe(0o600);
  });

  test("gives each sidecar a private in-memory folder for its tables", async () => {
    const memory = sharedMemoryFolderOf(up);
    expect(memory).toMatch(/^\/dev\/shm\/spillway-\d+-[0-9a-f]{8}\/web-0$/);
    for (const path of [memory, dirname(memory)]) expect(statSync(path).mode & 0o777).toBe(0o700);
  });

  test("is reported by `status` in the JSON format that scripts rely on", async () => {
    const { code, stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
    const status = JSON.parse(stdout);
    expect(Object.keys(status)).toEqual([
      ...["programs", "demands", "capabilities", "tiers", "problems", "problemCodes"],
    ]);
    expect(status.programs[2]).toEqual({
      name: "worker",
      replica: 0,
      pid: up.pidOf("worker-0"),
      sidecar: {
        pid: up.sidecarPidOf("worker-0"),
        role: "front",
        socketPath: up.program("worker-0").sidecar.socketPath,
        adminUrl: expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+$/),
        opsSocketPath: up.program("worker-0").sidecar.socketPath.replace(/sock$/, "ops"),
      },
    });
    expect(status.demands[0]).toMatchObject({
      name: "thumbnails",
      counts: { ready: 1, running: 2, delayed: 0, done: 3, dead: 0 },
      desiredProviders: 1,
      workers: [{ id: "worker-0", rttMs: 0.5, running: 2, credit: 1 }],
    });
    expect(status.capabilities).toEqual([
      { name: "thumbnailer", running: 2, slots: 2, demands: ["thumbnails"] },
    ]);
    expect(status.tiers).toEqual([
      {
        name: "carts",
        fronts: 2,
        entries: 6,
        capacity: 20_000,
        hits: { front: 10 },
        misses: 2,
        evictions: 0,
      },
    ]);
    // The two replicas of web have a tier without `relief`.
    expect([status.problemCodes, code]).toEqual([["NOT_SHARED"], 1]);
  });

  test("accepts a job from `send`", async () => {
    const sent = spillway(["send", up.folder, "thumbnails", "{}", "--wait", "5"], up.runtimeFolder);
    expect([sent.code, JSON.parse(sent.stdout)]).toEqual([
      0,
      { id: "t-1", state: "ready", waited: true },
    ]);
    const explained = spillway(["explain", up.folder, "t-1"], up.runtimeFolder);
    expect(explained).toMatchObject({ code: 0, stderr: "" });
    expect(explained.stdout).toMatch(/^t-1 is ready\n {2}no worker is connected\n/);
    const unknown = spillway(["send", up.folder, "thumbs", "{}"], up.runtimeFolder);
    expect([unknown.code, unknown.stderr]).toEqual([
      2,
      'spillway: no sidecar has a Demand "thumbs" (existing ones: thumbnails). Write the name of a Demand whose selector matches a program.\n',
    ]);
  });

  test("retries dead jobs on `redrive`", () => {
    const args = ["redrive", up.folder, "thumbnails", "--code", "BAD", "--limit", "1000"];
    const redriven = spillway(args, up.runtimeFolder);
    expect(redriven).toMatchObject({ code: 0, stderr: "" });
    expect(redriven.stdout).toMatch(/^redriven \d+ jobs of thumbnails\n/);
  });

  test("refuses to start twice for one folder", async () => {
    // Its end is that of all in its runtime folder.
    const { folder, runtimeFolder } = up;
    const second = new UpProcess({ folder, runtimeFolder, atEnd });
    expect(await second.ended).toBe(2);
    expect(second.stderr).toMatch(/is already running \(process \d+\)\. Stop it with Ctrl-C/);
    expect(isAlive(up.pidOf("web-0"))).toBe(true);
  });

  test("puts tables in its state folder if another user has taken its /dev/shm name", async () => {
    const places = prepareUp({ apps: [twoApps[0]] });
    const roots = { temporaryFolder: "", memoryFolder: "/dev/shm" };
    const taken = memoryFolderOf(nameFolder(places.folder), "", roots);
    mkdirSync(taken, { mode: 0o755 });
    const up = new UpProcess(places);
    await up.ready();
    const [state = ""] = readdirSync(places.runtimeFolder);
    const memory = join(places.runtimeFolder, state, "memory");
    expect(sharedMemoryFolderOf(up)).toBe(join(memory, "web-0"));
    expect(up.stdout).toContain(
      `other users can open it, so session tables are kept in ${memory}\n`,
    );
    expect(readdirSync(taken)).toEqual([]);
    up.child.kill("SIGINT");
    expect(await up.ended).toBe(0);
    expect(readdirSync(places.runtimeFolder)).toEqual([]);
  });

  test("prints each line as one JSON object with --json", async () => {
    const up = new UpProcess({ ...prepareUp({ apps: [twoApps[0]] }), json: true });
    await up.ready();
    await eventually(() => up.stdout.includes("hello from web-0"));
    const lines = up.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(lines).toContainEqual(
      expect.objectContaining({ name: "web-0", stream: "stdout", line: "hello from web-0" }),
    );
    expect(lines).toContainEqual(
      expect.objectContaining({
        name: "web-0.sidecar",
        record: expect.objectContaining({ msg: "ready" }),
      }),
    );
  });

  test("restarts a program that died, after stopping its children", async () => {
    const before = up.pidOf("worker-1");
    const { child } = await eventually(() => factsOf(up.folder, "worker-1"));
    process.kill(before, "SIGKILL");
    await eventually(() => up.pidOf("worker-1") !== before);
    expect(up.program("worker-1").restarts).toBe(1);
    expect(isAlive(child)).toBe(false);
    expect(up.stdout).toContain("worker-1 ended (SIGKILL). It starts again in 100 ms");
  });

  test("applies a changed manifest without a restart", async () => {
    const pids = [up.pidOf("web-0"), up.sidecarPidOf("web-0")];
    const demand = demandManifest((it) => (it.spec.desiredProviders = 4));
    writeFileSync(join(up.folder, "demand.yaml"), stringify(demand));
    await eventually(() => up.stdout.includes("This changes web-0, web-1"));
    const { stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
    expect(JSON.parse(stdout).demands[0].desiredProviders).toBe(4);
    expect([up.pidOf("web-0"), up.sidecarPidOf("web-0")]).toEqual(pids);
  });

  /** Changes a file until the change is undone, and awaits what `up` and `status` say of it. */
  async function told(file: string, content: string, words: string): Promise<void> {
    const path = join(up.folder, file);
    const before = readFileSync(path);
    const problems = (): string[] => {
      const { stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
      const { problems, problemCodes } = JSON.parse(stdout);
      return problems.filter(
        (_: string, at: number) => problemCodes[at] === "CHANGE_NOT_IN_EFFECT",
      );
    };
    writeFileSync(path, content);
    await eventually(() => up.stdout.includes(words));
    expect(problems()).toEqual([expect.stringContaining(words)]);
    writeFileSync(path, before);
    await eventually(() => problems().length === 0);
  }

  test("reports an invalid manifest until it is fixed, and keeps running", async () => {
    const pid = up.pidOf("web-0");
    const bad = "kind: Demandd\napiVersion: spillway.dev/v1alpha1";
    await told("demand.yaml", bad, "Write Demand. The old version still runs.");
    expect(isAlive(pid)).toBe(true);
  });

  test("reports that a changed apps.yaml needs a restart", async () => {
    const changed = stringify({ apps: [twoApps[1]] });
    await told("apps.yaml", changed, "apps.yaml has changed. Restart spillway up to use it.");
  });

  test("reports errors in a changed apps.yaml", async () => {
    await told("apps.yaml", "apps: 3\n", "The old version still runs.");
  });
});

test("adding or removing a tier's `relief` needs a restart, even if the tier is recreated", async () => {
  const tier = (name: string, relief?: object): string =>
    stringify(
      tierManifest((it) => {
        it.metadata.name = name;
        if (relief !== undefined) it.spec.relief = relief;
      }),
    );
  const files = { "shared.yaml": tier("shared", {}), "own.yaml": tier("own") };
  const up = await startUp({ apps: [twoApps[0]], files });
  const told = async (file: string, content: string, words: string): Promise<void> => {
    const { length } = up.stdout;
    writeFileSync(join(up.folder, file), content);
    await eventually(() => up.stdout.slice(length).includes(words), { what: words });
  };
  const restart = "Restart spillway up to use it. The old version still runs.";
  await told("own.yaml", tier("own", {}), `a SessionTier now has shared sessions. ${restart}`);
  await told("own.yaml", "", "This changes web-0");
  await told("own.yaml", tier("own", {}), `a SessionTier now has shared sessions. ${restart}`);
  await told("own.yaml", tier("new", {}), "This changes web-0, relief.0");
  await told("shared.yaml", tier("shared"), `a SessionTier now has \`perPod\`. ${restart}`);
});

describe("the supervisor of spillway up", () => {
  test("restarts only the killed sidecar, on the same socket and with the same program", async () => {
    const up = await startUp({ apps: [twoApps[0]] });
    const { socketPath } = up.program("web-0").sidecar;
    const program = up.pidOf("web-0");
    const before = up.sidecarPidOf("web-0");
    process.kill(before, "SIGKILL");
    await eventually(() => up.sidecarPidOf("web-0") !== before && existsSync(socketPath));
    expect(up.pidOf("web-0")).toBe(program);
    expect(up.program("web-0").sidecar.socketPath).toBe(socketPath);
    await eventually(() => up.record().programs.every((it) => "opsSocketPath" in it.sidecar));
    // The new sidecar's pipe knows the old program: killing `up` ends it.
    up.child.kill("SIGKILL");
    await eventually(() => !isAlive(program));
  });

  test("restarts a program that always exits at once, and `status` reports it", async () => {
    const up = await startUp({
      apps: [
        {
          ...twoApps[0],
          command: ["node", "-e", "console.error('no such table'); process.exit(3)"],
        },
      ],
    });
    await eventually(() => up.program("web-0").restarts >= 4);
    const told =
      "web-0 is not running: it ended with exit code 3 (its last error line: no such table). spillway up starts it again.";
    // In between it runs for a moment.
    await eventually(() => {
      const { code, stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
      return code === 1 && JSON.parse(stdout).problems.includes(told);
    });
  });

  test("restarts a program that keeps crashing, and `status` reports it while it runs", async () => {
    const command = "setTimeout(() => { console.error('no such tier'); process.exit(1); }, 2_000)";
    const up = await startUp({ apps: [{ ...twoApps[0], command: ["node", "-e", command] }] });
    await eventually(() => {
      const { stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
      const { programs, problems } = JSON.parse(stdout);
      const told =
        "web-0 keeps ending: it ended with exit code 1 (its last error line: no such tier). spillway up starts it again.";
      return programs[0].pid !== null && problems.includes(told);
    });
  });

  test("does not restart a program that exited with code 0", async () => {
    const batch = { ...twoApps[0], command: ["node", "-e", "0"] };
    const up = await startUp({ apps: [batch] });
    await eventually(() =>
      up.stdout.includes("web-0 ended (exit code 0) and is not started again"),
    );
    const { stdout } = spillway(["status", up.folder, "--json"], up.runtimeFolder);
    expect(JSON.parse(stdout).programs[0]).toMatchObject({ pid: null, finished: "exit code 0" });
    expect(up.program("web-0").restarts).toBe(0);
  });
});
