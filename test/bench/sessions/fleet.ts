/**
 * The compiled sidecars of one shared tier: some fronts and three relief pods, with mutual TLS on
 * loopback. `spillway up` is not used, because it starts at most 64 sidecars, all at once,
 * and lets them find each other by multicast, which the fronts of a cluster do not use.
 * The sidecars inherit `NODE_OPTIONS`, so that they can be profiled.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { SessionCacheManager } from "../../../sidecar/sdk/index.ts";
import { createTestCluster } from "../../support/certificates.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort, repository } from "../../support/running-folder.ts";
import { forEachIndex } from "./load.ts";

/** The tier that the pods share. */
export const sharedTier = "shared";
/** A tier with the same table, which each front has for itself. */
export const unsharedTier = "unshared";

/** The size of a fleet. */
export interface FleetPlan {
  readonly fronts: number;
  /** Of each table. @default 20,000 */
  readonly entryCount?: number;
}

/** One sidecar. */
export interface Pod {
  readonly nodeId: string;
  readonly folder: string;
  readonly socketPath: string;
}

/** Node's limit in a container of 512 MiB, which is what a relief pod has. */
const reliefHeap = "--max-heap-size=262";

/** Running sidecars, which end when the fleet is disposed or this process dies. */
export class Fleet {
  readonly fronts: readonly Pod[];
  readonly reliefs: readonly Pod[];
  readonly #folder = mkdtempSync(join(tmpdir(), "sw-bench-"));
  readonly #memoryFolder = mkdtempSync("/dev/shm/sw-bench-");
  readonly #processes = new Map<Pod, ChildProcess>();
  readonly #managers: SessionCacheManager[] = [];

  private constructor(fronts: number) {
    const podsOf = (name: string, length: number): Pod[] =>
      Array.from({ length }, (_, index) => {
        const nodeId = `${name}-${String(index)}`;
        const folder = join(this.#folder, nodeId);
        return { nodeId, folder, socketPath: join(folder, "app.sock") };
      });
    this.fronts = podsOf("web", fronts);
    this.reliefs = podsOf("relief", 3);
  }

  /**
   * Resolves when every sidecar is ready. `npm run build` must have run.
   * @throws {Error} when one of them is not ready a minute after its start.
   */
  static async start({ fronts, entryCount = 20_000 }: FleetPlan): Promise<Fleet> {
    const fleet = new Fleet(fronts);
    try {
      await fleet.#configure(entryCount);
      await Promise.all(fleet.reliefs.map((pod) => fleet.run(pod)));
      await forEachIndex(fronts, availableParallelism(), (index) => fleet.run(fleet.front(index)));
      return fleet;
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
  }

  front(index: number): Pod {
    const pod = this.fronts[index];
    if (pod === undefined) throw new Error(`there is no front ${String(index)}`);
    return pod;
  }

  pidsOf(pods: readonly Pod[]): number[] {
    return pods.flatMap((pod) => this.#processes.get(pod)?.pid ?? []);
  }

  /** A program of a front, after its first write. It is closed with the fleet. */
  async connect(front: number, tier = sharedTier): Promise<SessionCacheManager> {
    const { socketPath, nodeId } = this.front(front);
    const sessions = new SessionCacheManager({ sidecar: { socketPath, tier } });
    this.#managers.push(sessions);
    await eventually(() => sessions.set(nodeId, "first"), { what: `a write at ${nodeId}` });
    return sessions;
  }

  /** Starts a sidecar, and resolves when it is ready. */
  async run(pod: Pod): Promise<void> {
    const readyFile = join(pod.folder, "ready.json");
    rmSync(readyFile, { force: true });
    const args = [
      ...(this.reliefs.includes(pod) ? [reliefHeap] : []),
      ...[join(repository, "dist/sidecar/main.js"), "--config", join(pod.folder, "config.yaml")],
      ...["--parent-pipe", "0", "--log-level", "error"],
    ];
    const stdio = ["pipe", process.stderr, process.stderr] as const;
    this.#processes.set(pod, spawn(process.execPath, args, { stdio: [...stdio], cwd: pod.folder }));
    const isReady = async (): Promise<boolean> => {
      if (!existsSync(readyFile)) return false;
      const { admin } = JSON.parse(readFileSync(readyFile, "utf8")) as { admin: { port: number } };
      const response = await fetch(`http://127.0.0.1:${String(admin.port)}/readyz`);
      await response.arrayBuffer();
      return response.ok;
    };
    await eventually(isReady, { what: `the start of ${pod.nodeId}`, intervalMs: 100 });
  }

  /** Kills a sidecar and deletes its state, as when its pod is lost. */
  async lose(pod: Pod): Promise<void> {
    const child = this.#processes.get(pod);
    if (child?.exitCode === null && child.kill("SIGKILL")) await once(child, "exit");
    this.#processes.delete(pod);
    rmSync(join(pod.folder, "state"), { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#managers.map((sessions) => sessions.close()));
    await Promise.all([...this.#processes.keys()].map((pod) => this.lose(pod)));
    for (const it of [this.#folder, this.#memoryFolder]) rmSync(it, { recursive: true });
  }

  async #configure(entryCount: number): Promise<void> {
    const cluster = await createTestCluster("test", 24 * 3_600_000);
    const host = "127.0.0.1";
    const peers: { nodeId: string; host: string; port: number }[] = [];
    for (const { nodeId } of this.reliefs) peers.push({ nodeId, host, port: await freePort() });
    const spec = JSON.stringify({ table: { entryCount, entrySizeBytes: 1_024 } });
    const sharing = {
      fronts: this.fronts.map(({ nodeId }) => nodeId),
      owners: this.reliefs.map(({ nodeId }) => ({ name: nodeId, nodeId })),
      epoch: 1,
      hashSeed: "0123456789abcdef",
    };
    for (const { nodeId, folder, socketPath } of [...this.reliefs, ...this.fronts]) {
      const sharedMemoryFolder = join(this.#memoryFolder, nodeId);
      for (const it of [folder, sharedMemoryFolder]) mkdirSync(it, { mode: 0o700 });
      const fileOf = (name: string, text: string): string => {
        writeFileSync(join(folder, name), text, { mode: 0o600 });
        return join(folder, name);
      };
      const leaf = await cluster.leaf(nodeId);
      const asRelief = peers.find((peer) => peer.nodeId === nodeId);
      const config = {
        ...{ clusterId: cluster.clusterId, namespace: "test", nodeId, sharedMemoryFolder },
        stateFolder: join(folder, "state"),
        identity: {
          certificateFile: fileOf("certificate.pem", leaf.certificatePem),
          privateKeyFile: fileOf("key.pem", leaf.privateKeyPem),
          caFile: fileOf("ca.pem", cluster.authority.certificatePem),
        },
        listeners: {
          peer: { host, port: asRelief?.port ?? 0 },
          admin: { host, port: 0 },
          appSocket: socketPath,
          readyFile: join(folder, "ready.json"),
        },
        discovery: { staticPeers: peers.filter((peer) => peer !== asRelief) },
        resources: [
          { kind: "SessionTier", name: sharedTier, spec, sharing },
          ...(asRelief ? [] : [{ kind: "SessionTier", name: unsharedTier, spec }]),
        ],
      };
      fileOf("config.yaml", JSON.stringify(config));
    }
  }
}
