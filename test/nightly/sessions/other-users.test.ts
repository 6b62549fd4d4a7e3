/** A node of `spillway run` on a machine that it shares with another user. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, mkdirSync, statSync, writeFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { apiVersion } from "../../../resources/index.ts";
import { eventually } from "../../support/eventually.ts";
import { reservePort } from "../../support/ports.ts";
import { RespClient } from "../../support/resp-client.ts";
import { isRoot, skipUnless } from "../../support/skip-unless.ts";
import { members, StandaloneNodes } from "../../support/standalone-nodes.ts";

const labels = { app: "web" };

async function withSidecar(tier: object = {}): Promise<StandaloneNodes> {
  const nodes = await StandaloneNodes.create([...members, "front"], tier);
  nodes.writeNode("front", { roles: ["sidecar"], labels });
  return nodes;
}

test("a node does not start if its Redis port is taken", async () => {
  const port = await reservePort();
  const nodes = await withSidecar({ redis: { port } });
  const other = createServer().listen(port, "127.0.0.1");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  const output = expect.stringContaining(`Redis port ${port}`);
  expect(await nodes.cli("run front.yaml")).toEqual({ code: 2, output });
});

test("a node holds its Redis port while it waits for the ring, and serves it then", async () => {
  const port = await reservePort();
  const nodes = await withSidecar({ redis: { port } });
  await nodes.start(["front"]);
  // A refused connection would reject.
  await once(connect(port, "127.0.0.1").resume(), "close");
  await nodes.startRing();
  await eventually(async () => {
    const client = await RespClient.open(port);
    return (await client.send("PING").finally(() => client.close())) === "+PONG\r\n";
  });
});

test("a node's folder and sockets are closed to its group, even in an open folder", async () => {
  const nodes = await withSidecar();
  mkdirSync(nodes.path("front"));
  chmodSync(nodes.path("front"), 0o755);
  await nodes.start(["front"]);
  for (const path of ["front", "front/app.sock", "front/ops.sock"]) {
    expect(statSync(nodes.path(path)).mode & 0o077, path).toBe(0);
  }
});

skipUnless(isRoot(), "needs root: it acts as another user")("another user", () => {
  test("gets no jobs by listening on the port of a program", async () => {
    const nodes = await withSidecar();
    const port = await reservePort();
    const spec = {
      contract: { json: "pay" },
      selector: { matchLabels: labels },
      deliver: { port },
    };
    const capability = { apiVersion, kind: "Capability", metadata: { name: "pay" }, spec };
    writeFileSync(nodes.path("capability.yaml"), JSON.stringify(capability));
    const code = `require("net").createServer().listen(${port}, "127.0.0.1")`;
    const other = spawn(process.execPath, ["-e", code], { uid: 65_534, cwd: "/" });
    onTestFinished(() => void other.kill());
    await nodes.start(["front"]);
    await eventually(async () =>
      (await nodes.cli("status front.yaml")).output.includes("another user listens"),
    );
  });

  test("gets no command by owning the folder of a node", async () => {
    const nodes = await withSidecar();
    await nodes.start(["front"]);
    chownSync(nodes.path("front"), 65_534, 65_534);
    expect((await nodes.cli("send front.yaml pay {}")).output).toContain("user 65534");
  });
});
