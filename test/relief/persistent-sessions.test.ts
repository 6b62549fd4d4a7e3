/** Persistent sessions on a single host outlive the sidecars that store them. */
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { writeFolder } from "../support/example-folder.ts";
import { type Json, tierManifest } from "../support/manifests.ts";
import { reservePort } from "../support/ports.ts";
import { runCli, type RunningFolder, startFolder } from "../support/running-folder.ts";
import { type SocketResponse, type SocketCall, socketCall } from "../support/socket-client.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const program = `import { createServer } from "node:http";
createServer((request, response) => response.end("fine")).listen(process.env.PORT, "127.0.0.1");
`;

/** Two pods that share their sessions. */
async function folderOf(relief: Json) {
  const port = await reservePort();
  const command = ["node", "program.mjs"];
  const folder = writeFolder(temporaryFolder(), {
    apps: [{ name: "web", labels: { app: "web" }, command, replicas: 2, port }],
    files: {
      "program.mjs": program,
      "tier.yaml": JSON.stringify(tierManifest((it) => (it.spec.relief = relief))),
    },
  });
  return async (...flags: string[]): Promise<RunningFolder> => {
    const running = await startFolder(folder, port, flags);
    onTestFinished(() => running.remove());
    return running;
  };
}

/** Calls a pod's sidecar about a session until somebody answers who keeps it. */
async function sessionCall(
  running: RunningFolder,
  replica: number,
  { path, ...call }: SocketCall,
): Promise<SocketResponse> {
  const pods = running.status().programs.filter(({ name }) => name === "web");
  const socketPath = pods[replica]?.sidecar.socketPath ?? "";
  return eventually(async () => {
    const answer = await socketCall(socketPath, {
      ...call,
      path: `/v1/tiers/carts/sessions/${path}`,
    });
    return answer.status !== 503 && answer;
  });
}

test.each([{}, { aging: {} }])("with %j, sessions and sign-outs last until --empty", async (it) => {
  const start = await folderOf(it);
  const first = await start();
  for (const path of ["ann", "bea"]) {
    const headers = { "spillway-tags": path };
    const put = await sessionCall(first, 0, {
      method: "PUT",
      path,
      headers,
      body: `cart of ${path}`,
    });
    expect(put, put.text).toMatchObject({ status: 201 });
  }
  const ended = runCli(["sessions", first.folder, "carts", "bea", "--end", "all"]);
  expect(ended).toMatchObject({ code: 0, stdout: "ended 1 session of bea\n" });
  expect(await first.end("SIGINT"), first.output()).toBe(0);

  const second = await start();
  expect(await sessionCall(second, 1, { path: "ann" })).toMatchObject({ text: "cart of ann" });
  expect(await sessionCall(second, 1, { path: "bea" })).toMatchObject({ status: 410 });
  expect(await second.end("SIGINT"), second.output()).toBe(0);
  const refused = runCli(["up", first.folder, "--relief", "3"]);
  expect(refused).toMatchObject({ code: 2, stderr: expect.stringContaining("need --relief 1") });
  expect(await sessionCall(await start("--empty"), 1, { path: "ann" })).toMatchObject({
    status: 404,
  });
});

test("with --relief 3, another pod can read a session after one of its owners is killed", async () => {
  const start = await folderOf({});
  const running = await start("--relief", "3");
  const put = await sessionCall(running, 0, { method: "PUT", path: "ann", body: "cart" });
  expect(put, put.text).toMatchObject({ status: 201 });
  const reliefs = running.status().programs.filter(({ name }) => name === "relief");
  expect(reliefs).toHaveLength(3);
  process.kill(reliefs[0]?.sidecar.pid ?? 0, "SIGKILL");
  expect(await sessionCall(running, 1, { path: "ann" })).toMatchObject({ text: "cart" });
});
