/** Runs the program of `helm test` against a local sidecar. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { writeFolder } from "../support/example-folder.ts";
import { capabilityManifest, demandManifest, type Json } from "../support/manifests.ts";
import { reservePort } from "../support/ports.ts";
import { repository, startFolder } from "../support/running-folder.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const name = "spillway-helm-test";

const proto = `syntax = "proto3";
package spillway.selftest.v1;
message Question {
  string text = 1;
}
message Answer {
  string text = 1;
}
`;

/** Does nothing, but so that it is seen. */
const idle = `import { createServer } from "node:http";
createServer((_, response) => response.end()).listen(Number(process.env.PORT), "127.0.0.1");
`;

/** Runs it to its end. */
async function selfTest(args: readonly string[]) {
  const program = join(repository, "dist/sidecar/self-test.js");
  const child = spawn(process.execPath, [program, ...args]);
  const said = { stdout: "", stderr: "" };
  child.stdout.on("data", (chunk: Buffer) => (said.stdout += chunk.toString()));
  child.stderr.on("data", (chunk: Buffer) => (said.stderr += chunk.toString()));
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, ...said };
}

/** Starts a sidecar with the test's Demand and Capability. @returns its application's socket. */
async function sidecarSocket(): Promise<string> {
  const own = (manifest: Json): void => {
    manifest.metadata.name = name;
    manifest.spec.contract.request = "spillway.selftest.v1.Question";
    manifest.spec.contract.response = "spillway.selftest.v1.Answer";
    manifest.spec.selector = { matchLabels: { app: "test" } };
  };
  const port = await reservePort();
  const folder = writeFolder(temporaryFolder(), {
    proto,
    demand: demandManifest(own),
    capability: capabilityManifest(own),
    apps: [{ name: "test", labels: { app: "test" }, command: ["node", "idle.mjs"], port }],
    files: { "idle.mjs": idle },
  });
  const running = await startFolder(folder, port);
  onTestFinished(() => running.remove());
  return running.status().programs[0]?.sidecar.socketPath ?? "";
}

test("the self-test sends a job through a sidecar and gets its result, on every run", async () => {
  const args = [`--socket=${await sidecarSocket()}`, `--name=${name}`];
  for (let run = 1; run <= 2; run += 1) {
    const { code, stdout, stderr } = await selfTest(args);
    expect(stderr).toBe("");
    expect(stdout).toBe(`"job of ${name}" came back as "JOB OF SPILLWAY-HELM-TEST"\n`);
    expect(code).toBe(0);
  }
});

test("the self-test fails with the sidecar's response if the Demand is unknown", async () => {
  const args = [`--socket=${await sidecarSocket()}`, "--name=other", "--timeout=1s"];
  const { code, stderr } = await selfTest(args);
  expect(code).toBe(1);
  expect(stderr).toContain('GET /v1/demands/other answered 404 "UNKNOWN_DEMAND"');
});

describe("the self-test without a sidecar", () => {
  test("fails within its timeout if the socket does not exist", async () => {
    const args = ["--socket=/nowhere/app.sock", `--name=${name}`, "--timeout=1s"];
    const { code, stderr } = await selfTest(args);
    expect(code).toBe(1);
    expect(stderr).toContain("the operator did not configure it: connect ENOENT");
  });

  test("reports that the pod was not injected", async () => {
    const { code, stderr } = await selfTest(["--socket=$(SPILLWAY_SOCKET)", `--name=${name}`]);
    expect(code).toBe(2);
    expect(stderr).toContain("the pod has no sidecar");
  });

  test.each([
    [["--socket=/s"], "--name"],
    [["--socket=/s", "--name=a", "--timeout=soon"], "--timeout"],
  ])("refuses the arguments %j", async (args, says) => {
    const { code, stderr } = await selfTest(args);
    expect(code).toBe(2);
    expect(stderr).toContain(says);
  });
});
