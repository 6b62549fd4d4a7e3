/**
 * A folder under `spillway up --console`, with real sidecars. Its programs do nothing: a test acts
 * as the producers `web-0` and `web-1` and the worker `worker-0`.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stringify } from "yaml";
import { ConsoleClient } from "./console-client.ts";
import { eventually } from "../../support/eventually.ts";
import { writeFolder } from "../../support/example-folder.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../support/manifests.ts";
import { reservePort } from "../../support/ports.ts";
import {
  type RunningFolder,
  startFolder,
  type StatusProgram,
} from "../../support/running-folder.ts";
import { socketCall } from "../../support/socket-client.ts";

const program = `import { createServer } from "node:http";
const port = process.env.PORT;
if (port) createServer((_, response) => response.end()).listen(Number(port), "127.0.0.1");
setInterval(() => {}, 1000);
`;

export interface ConsoleFolder extends RunningFolder {
  readonly client: ConsoleClient;
  sidecar(pod: string): StatusProgram["sidecar"];
  /** Calls the application's socket of a pod. With a body it is a POST. */
  call(pod: string, path: string, body?: Json, headers?: Record<string, string>): Promise<Json>;
}

export async function startConsoleFolder(
  spec: { readonly demand?: Json; readonly tier?: Json } = {},
): Promise<ConsoleFolder> {
  const port = await reservePort();
  const app = (name: string) => ({ name, labels: { app: name }, command: ["node", "program.mjs"] });
  const folder = writeFolder(mkdtempSync(join(tmpdir(), "sw-console-")), {
    demand: demandManifest((it) => Object.assign(it.spec, spec.demand)),
    capability: capabilityManifest((it) => (it.spec.concurrency = 100)),
    apps: [{ ...app("web"), port, replicas: 2 }, app("worker")],
    files: {
      "program.mjs": program,
      "tier.yaml": stringify(tierManifest((it) => Object.assign(it.spec, spec.tier))),
    },
  });
  const running = await startFolder(folder, port, ["--console"]);
  const client = await eventually(() => new ConsoleClient(running.output()));
  const { programs } = running.status();
  const sidecar = (pod: string): StatusProgram["sidecar"] => {
    const found = programs.find(({ name, replica }) => `${name}-${replica}` === pod);
    if (found === undefined) throw new Error(`there is no ${pod}`);
    return found.sidecar;
  };
  const call: ConsoleFolder["call"] = async (pod, path, body, headers) => {
    const { status, text } = await socketCall(sidecar(pod).socketPath, {
      path,
      ...(body !== undefined && {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        body: JSON.stringify(body),
      }),
    });
    if (status >= 300) throw new Error(`${path}: ${status} ${text}`);
    return text === "" ? undefined : JSON.parse(text);
  };
  return { ...running, client, sidecar, call };
}
