/** How long it takes until another pod has the queue of one that ends, and its sidecar is gone. */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { writeFolder } from "../../support/example-folder.ts";
import { demandManifest } from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import { type RunningFolder, startFolder } from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

const itemCount = 10_000;
const requestBytes = 1_024;
const lanes = 32;
/** Sidecars have heard of each other by then. */
const knownMs = 8_000;

const program = `import { createServer } from "node:http";
createServer((request, response) => {
  request.resume();
  response.end("fine");
}).listen(Number(process.env.PORT), "127.0.0.1");
`;

/** Two pods, 10,000 waiting items of 1 KiB at one of them. @returns ms from SIGTERM to its end. */
export async function measureHandOver(): Promise<number> {
  const port = await reservePort();
  const command = ["node", "program.mjs"];
  const folder = writeFolder(mkdtempSync(join(tmpdir(), "sw-bench-")), {
    demand: demandManifest(() => undefined),
    apps: [{ name: "web", labels: { app: "web" }, command, port, replicas: 2 }],
    files: { "program.mjs": program },
  });
  const running = await startFolder(folder, port);
  try {
    return await endOne(running);
  } finally {
    await running.remove();
  }
}

async function endOne(running: RunningFolder): Promise<number> {
  const [ending, other] = running.status().programs.map(({ sidecar }) => sidecar);
  if (ending === undefined || other === undefined) throw new Error("two sidecars should run");
  const image = Buffer.alloc(requestBytes, 1).toString("base64");
  const call = {
    method: "POST",
    path: "/v1/demands/thumbnails/items",
    body: JSON.stringify({ image }),
    headers: { "content-type": "application/json" },
  };
  let left = itemCount;
  const add = async (): Promise<void> => {
    for (; left > 0; ) {
      left -= 1;
      const { status, text } = await socketCall(ending.socketPath, call);
      if (status !== 202) throw new Error(`an item was refused: ${text}`);
    }
  };
  await Promise.all(Array.from({ length: lanes }, add));
  await delay(knownMs);
  const startMs = performance.now();
  process.kill(ending.pid ?? 0, "SIGTERM");
  while (isThere(ending.pid ?? 0)) await delay(5);
  const tookMs = performance.now() - startMs;
  const { text } = await socketCall(other.socketPath, { path: "/v1/demands" });
  if (!text.includes(`"ready":${itemCount.toString()}`)) throw new Error(`items are lost: ${text}`);
  return tookMs;
}

function isThere(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
