/**
 * Events from other pods, with real sidecars and the WebSocket program of
 * docs/sessions/sign-out.md.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { WebSocket } from "ws";
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { getJson } from "../../clients/typescript/sessions/sidecar-get.ts";
import { eventually } from "../support/eventually.ts";
import { reservePort } from "../support/ports.ts";
import { repository } from "../support/running-folder.ts";
import { TierProcesses } from "../support/tier-processes.ts";
import { blocksOf } from "../tidy/page-rules.ts";

const scope = { scope: "tier" } as const;
let tier: TierProcesses;

beforeAll(async () => {
  tier = await TierProcesses.start({ fronts: 2, reliefs: 1, isDirect: true, unsharedTier: "own" });
});
afterAll(() => tier.close());

function managerAt(front: string, name = "web"): SessionCacheManager {
  const sessions = new SessionCacheManager({ sidecar: { ...tier.sidecarOf(front), tier: name } });
  onTestFinished(() => sessions.close());
  return sessions;
}

/** Runs the page's program at `web-0`. @returns a function that connects a user to it. */
async function startProgram() {
  const page = readFileSync(join(repository, "docs/sessions/sign-out.md"), "utf8");
  const text = blocksOf(page).find((block) => block.text.includes('from "ws"'))?.text ?? "";
  const port = await reservePort();
  const program = text.replace("3000", String(port)).replace('tier: "sessions"', 'tier: "web"');
  const child = spawn(process.execPath, ["--input-type=module-typescript", "--eval", program], {
    cwd: repository,
    stdio: "inherit",
    env: { ...process.env, SPILLWAY_SOCKET: tier.sidecarOf("web-0").socketPath },
  });
  onTestFinished(() => void child.kill());
  return (id: string) =>
    eventually(async () => {
      const socket = new WebSocket(`ws://127.0.0.1:${port}`, { headers: { cookie: `sid=${id}` } });
      const closed = new Promise<number>((resolve) => socket.once("close", resolve));
      await once(socket, "message", { signal: AbortSignal.timeout(10_000) });
      return { socket, closed };
    });
}

test("a WebSocket at one pod closes after a sign-out at another", async () => {
  const connect = await startProgram();
  const other = managerAt("web-1");
  for (const id of ["ann", "bea", "cleo"]) await other.set(id, id, { tags: [id] });
  const ann = await connect("ann");
  const bea = await connect("bea");
  const cleo = await connect("cleo");
  for (const [user, signOut] of [
    [ann, () => other.delete("ann")],
    [bea, () => other.revoke({ tag: "bea" })],
  ] as const) {
    await signOut();
    expect(await user.closed).toBe(1008);
  }
  expect(cleo.socket.readyState).toBe(WebSocket.OPEN);

  // A sign-out while the sidecar is down is found by the check that follows `missed`.
  await tier.end("web-0", "SIGKILL");
  await other.delete("cleo");
  await tier.start("web-0");
  expect(await cleo.closed).toBe(1008);
});

test("each `missed` listener is called on subscription, and events name sessions by handle", async () => {
  const here = managerAt("web-0");
  const other = managerAt("web-1");
  const first = vi.fn<() => void>();
  const second = vi.fn<() => void>();
  const arrive = vi.fn<() => void>();
  here.on("arrive", arrive, scope);
  for (const missed of [first, second]) {
    here.on("missed", missed, scope);
    await eventually(() => missed.mock.calls.length > 0);
  }
  await other.set("dora", "a");
  await eventually(() => arrive.mock.calls.length > 0);
  expect(arrive).toHaveBeenCalledWith({ handle: here.handleOf("dora") });
});

test.each(["web", "own"])(
  "the SDK, HTTP and lists agree on a handle in the tier %s",
  async (name) => {
    const sessions = managerAt("web-1", name);
    await sessions.set("eve", "a", { tags: ["eve"] });
    const handle = sessions.handleOf("eve");
    expect(await sessions.list({ tag: "eve" })).toMatchObject([{ handle }]);
    expect(await get(`/v1/tiers/${name}/sessions/eve/handle`)).toMatchObject({ json: { handle } });
  },
);

test("a tier that is not shared refuses listeners", async () => {
  const sessions = managerAt("web-1", "own");
  await sessions.ready;
  const refused = expect.objectContaining({ code: "INVALID_OPTION" });
  expect(() => sessions.on("delete", () => undefined, scope)).toThrow(refused);
  expect(await get("/v1/tiers/own/events")).toMatchObject({ json: { code: "INVALID_ARGUMENT" } });
});

function get(path: string) {
  return getJson(tier.sidecarOf("web-1").socketPath, path, AbortSignal.timeout(30_000));
}
