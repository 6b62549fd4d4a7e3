/** Nodes that share sessions, each a process as a sidecar has it, with mutual TLS. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createTestCluster } from "../../support/certificates.ts";
import { askChild, nextMessage } from "../children.ts";
import { freePort } from "../work/server.ts";
import type { NodePlan, NodeRequest } from "./node-process.ts";

const nodeScript = fileURLToPath(new URL("./node-process.ts", import.meta.url));

/** As Node has it in a container of 512 MiB, in which those run that keep sessions. */
const reliefHeap = "--max-heap-size=262";

/** Who is there: names of nodes. */
export interface NodeNames {
  /** They use the tier. */
  readonly fronts: readonly string[];
  /** They keep its sessions. */
  readonly reliefs: readonly string[];
  /** More of the environment of some of them. @default nothing */
  readonly env?: Readonly<Record<string, NodeJS.ProcessEnv>>;
}

/** See the head of the file. */
export class Nodes {
  readonly #names: NodeNames;
  readonly #folder = mkdtempSync(join(tmpdir(), "spillway-bench-"));
  readonly #running = new Map<string, ChildProcess>();
  #plans: ReadonlyMap<string, NodePlan> = new Map();

  constructor(names: NodeNames) {
    this.#names = names;
  }

  async prepare(): Promise<void> {
    const { fronts, reliefs } = this.#names;
    const cluster = await createTestCluster("test", 24 * 3_600_000);
    const ports = Object.fromEntries(
      await Promise.all(reliefs.map(async (nodeId) => [nodeId, await freePort()] as const)),
    );
    const plans = [...reliefs, ...fronts].map(async (nodeId) => {
      const { certificatePem: certificate, privateKeyPem: privateKey } = await cluster.leaf(nodeId);
      const authority = cluster.authority.certificatePem;
      const folder = join(this.#folder, nodeId);
      const pems = { certificate, privateKey };
      return [nodeId, { nodeId, folder, pems, authority, fronts, reliefs, ports }] as const;
    });
    this.#plans = new Map(await Promise.all(plans));
  }

  /** Resolves when the nodes are ready, all started at once. */
  async start(nodeIds: readonly string[]): Promise<void> {
    const { reliefs, env = {} } = this.#names;
    const ready = nodeIds.map((nodeId) => {
      const args = [nodeScript, JSON.stringify(this.#plans.get(nodeId))];
      const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
      const options = [...process.execArgv, ...(reliefs.includes(nodeId) ? [reliefHeap] : [])];
      const child = spawn(process.execPath, [...options, ...args], {
        stdio: [...stdio],
        env: { ...process.env, ...env[nodeId] },
      });
      this.#running.set(nodeId, child);
      return nextMessage(child, nodeId);
    });
    await Promise.all(ready);
  }

  ask<T>(nodeId: string, request: NodeRequest): Promise<T> {
    return askChild(this.#child(nodeId), request, nodeId);
  }

  signal(nodeId: string, signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child(nodeId).kill(signal);
  }

  async kill(nodeId: string): Promise<void> {
    const child = this.#child(nodeId);
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGKILL");
    await ended;
  }

  close(): void {
    for (const child of this.#running.values()) child.kill("SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #child(nodeId: string): ChildProcess {
    const child = this.#running.get(nodeId);
    if (child === undefined) throw new Error(`${nodeId} does not run`);
    return child;
  }
}
