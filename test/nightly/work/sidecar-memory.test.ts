/** A real sidecar in a control group. Linux kills it if it takes more memory than its limit. */
import { spawn } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create, toBinary } from "@bufbuild/protobuf";
import { BytesValueSchema } from "@bufbuild/protobuf/wkt";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { canLimitMemory, changeMemoryLimit, limitMemory } from "../../support/memory-cgroup.ts";
import { echoDescriptorSet } from "../../support/node-cluster.ts";
import { repository } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { socketCall } from "../../support/socket-client.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const mib = 1_048_576;
const protobuf = "application/x-protobuf";
const payload = (sizeBytes: number) =>
  toBinary(BytesValueSchema, create(BytesValueSchema, { value: new Uint8Array(sizeBytes) }));

interface Spec {
  readonly kind: "Demand" | "Capability";
  readonly names: readonly string[];
  readonly staticPeers?: readonly object[];
  /** A shell command that runs first. */
  readonly before?: string;
}

async function startSidecar({ kind, names, staticPeers = [], before = "true" }: Spec) {
  const folder = temporaryFolder();
  const appSocket = join(folder, "app");
  const readyFile = join(folder, "ready");
  const content = Buffer.from(echoDescriptorSet());
  const descriptorSet = hash("sha256", content);
  const spec = JSON.stringify({ contract: { request: "echo.v1.Ask", response: "echo.v1.Answer" } });
  const nodeId = kind.toLowerCase();
  const anyPort = { host: "127.0.0.1", port: 0 };
  const config = {
    clusterId: "test",
    namespace: "test",
    nodeId,
    identity: { noCa: true },
    listeners: { peer: anyPort, admin: anyPort, appSocket, readyFile, opsSocket: `${appSocket}2` },
    discovery: { staticPeers },
    resources: names.map((name) => ({ kind, name, spec, descriptorSet })),
    descriptorSets: [{ hash: descriptorSet, content: content.toString("base64") }],
  };
  writeFileSync(join(folder, "config"), JSON.stringify(config));
  const main = [process.execPath, join(repository, "dist/sidecar/main.js"), "--config", "config"];
  const child = spawn("sh", ["-c", `${before} && exec "$@"`, "sh", ...main], {
    cwd: folder,
    stdio: "ignore",
  });
  const ended = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await ended;
  });
  // It is empty for a moment.
  await eventually(() => existsSync(readyFile) && readFileSync(readyFile).length > 0);
  const { peer } = JSON.parse(readFileSync(readyFile, "utf8")) as { peer: object };
  const call = (method: string, path: string, body?: string | Uint8Array, accept = "*/*") => {
    const type = body instanceof Uint8Array ? protobuf : "application/json";
    const headers = { accept, ...(body !== undefined && { "content-type": type }) };
    return socketCall(appSocket, { method, path, headers, body });
  };
  return { call, peer: { ...peer, nodeId } };
}

const demands = ["first", "second", "third"];

/** A producer with a memory limit, and a worker that has none. */
async function rig(limitBytes = 256 * mib) {
  const before = limitMemory(limitBytes);
  const { call, peer } = await startSidecar({ kind: "Demand", names: demands, before });
  const worker = await startSidecar({ kind: "Capability", names: ["work"], staticPeers: [peer] });
  return {
    call,
    /** Adds jobs until one is refused, or `count` are there. @returns their ids. */
    fill: async (demand: string, request: Uint8Array, count = 1_000) => {
      const ids: string[] = [];
      while (ids.length < count) {
        const { status, text } = await call("POST", `/v1/demands/${demand}/jobs`, request);
        const answer = JSON.parse(text) as { id: string; code: string };
        if (status === 202) ids.push(answer.id);
        else if (answer.code === "QUEUE_FULL") break;
        else expect.fail(text);
      }
      return ids;
    },
    settle: async (count: number, verb: string, body: string | Uint8Array) => {
      for (let done = 0; done < count; done++) {
        const pull = "/v1/capabilities/work/pull";
        const { headers } = await worker.call("POST", pull, '{"wait":"30s"}', protobuf);
        const path = `/v1/leases/${String(headers["spillway-lease"])}/${verb}`;
        expect(await worker.call("POST", path, body)).toMatchObject({ status: 200 });
      }
    },
  };
}

skipUnless(canLimitMemory(), "needs root and control groups")(
  "a sidecar stays within its memory limit",
  () => {
    test("when its program fills all queues, and frees the memory afterwards", async () => {
      const { call, fill } = await rig();
      // glibc does not return buffers of this size to the system by itself.
      const request = payload(100_000);
      const ids: string[] = [];
      for (const demand of demands) ids.push(...(await fill(demand, request)));
      // The last one stays, at the end of the heap.
      for (const id of ids.slice(0, -1)) await call("DELETE", `/v1/jobs/${id}`);
      let added = 0;
      await eventually(
        async () => (added += (await fill("first", payload(2 * mib), 1)).length) > 20,
      );
    });

    test("that is lowered in place, and uses one that is raised", async () => {
      const { call, fill } = await rig(1_024 * mib);
      changeMemoryLimit(256 * mib);
      const request = payload(100_000);
      const ids: string[] = [];
      for (const demand of demands) ids.push(...(await fill(demand, request)));
      expect(ids.length * request.length).toBeLessThan(128 * mib);
      changeMemoryLimit(512 * mib);
      let added = 0;
      await eventually(async () => (added += (await fill("third", request, 500)).length) >= 500);
      expect(await call("GET", `/v1/jobs/${ids[0]}`)).toMatchObject({ status: 200 });
    });

    test("when dead jobs fill a queue, which takes adds again once they are discarded", async () => {
      const { call, fill, settle } = await rig();
      for (let deadMib = 0; deadMib < 240;) {
        const ids = await eventually(async () => {
          const added = await fill("first", payload(2 * mib));
          return added.length > 0 && added;
        });
        await settle(ids.length, "reject", "{}");
        const { text } = await call("POST", "/v1/demands/first/discard", '{"all":true}');
        expect(JSON.parse(text)).toMatchObject({ changed: ids.length });
        deadMib += 2 * ids.length;
      }
    });

    test("when a worker returns large results", async () => {
      const { call, fill, settle } = await rig();
      for (const demand of demands) await fill(demand, payload(1), 16);
      await settle(16 * demands.length, "complete", payload(4 * mib));
      const [id = ""] = await fill("first", payload(1), 1);
      expect(await call("GET", `/v1/jobs/${id}`)).toMatchObject({ status: 200 });
    });
  },
);
