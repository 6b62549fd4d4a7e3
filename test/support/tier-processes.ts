/**
 * The sidecars of one shared SessionTier, as compiled programs on loopback, and the faults that can
 * happen to them. It needs no root. The fronts are `web-0` …, the relays `relay-0` …, and the
 * relief pods `relief-0` ….
 *
 * This class does the work of the operator and the kubelet: it writes each sidecar's configuration
 * file, starts and ends the processes, and changes the members in the operator's steps. Each pod
 * reaches each other one through a proxy of its own, so that any link can be cut in one direction.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { sidecarResource } from "../../resources/index.ts";
import { sessionTierSpec } from "../../resources/tier/session-tier.ts";
import type { SidecarAddresses } from "../../sidecar/process/sidecar.ts";
import { partitionCount } from "../../sidecar/sessions/store/records/index.ts";
import { createTestCluster, type TestCluster } from "./certificates.ts";
import { eventually } from "./eventually.ts";
import { assertMayRunRelief } from "./relief-guard.ts";
import { type Json, tierManifest } from "./manifests.ts";
import { type Direction, TcpProxy } from "./tcp-proxy.ts";

/** The size and the settings of a tier. */
export interface TierPlan {
  readonly fronts: number;
  readonly reliefs: number;
  /** @default 0 */
  readonly relays?: number;
  /** Fields of the SessionTier's spec. @default none */
  readonly spec?: Json;
  /** Fields of the spec that differ between pods. @default none */
  readonly specOf?: (name: string) => Json;
  /** Further environment variables of a pod, at each of its starts. @default none */
  readonly envOf?: (name: string) => NodeJS.ProcessEnv | undefined;
  /** A shell command that runs before a pod's sidecar, in its process. @default none */
  readonly beforeOf?: (name: string) => string | undefined;
  /** The built folder whose sidecar a pod runs, at each of its starts. @default this checkout */
  readonly releaseOf?: (name: string) => string;
  /** The volume for a pod's state. @default one in shared memory */
  readonly volumeOf?: (name: string) => string | undefined;
  /** Leaves the proxies out, so `cut` does nothing. @default false */
  readonly isDirect?: boolean;
  /** For how long the proxies hold back the next bytes. @default not at all */
  readonly nextDelayMs?: () => number;
  /** The program of the relief pods, which gets the sidecar's arguments. @default the sidecar */
  readonly reliefProgram?: string;
  /** How often `ready` asks the pods. @default 200 */
  readonly probeMs?: number;
  /** The name of a second tier with the same settings, which fronts do not share. @default none */
  readonly unsharedTier?: string;
}

interface Pod {
  readonly name: string;
  /** A replaced pod has the same name and another id. */
  readonly nodeId: string;
  readonly folder: string;
  /** In front of its listener, by the pod that dials. */
  readonly proxies: Map<Pod, TcpProxy>;
  /** Undefined from the moment at which it is meant to end. */
  child: ChildProcess | undefined;
  addresses: SidecarAddresses | undefined;
}

const tier = "web";
const host = "127.0.0.1";
/** A start takes seconds of CPU time. With more at once, handshakes time out and are repeated. */
const startsAtOnce = availableParallelism() + 1;
const checkout = join(import.meta.dirname, "../..");

/** A running tier. `dist/` must have been built. */
export class TierProcesses {
  readonly fronts: readonly string[];
  readonly relays: readonly string[];
  /** The output of all sidecars. `close` removes it. */
  readonly logFile: string;
  /** One sentence for each process that has ended by itself. */
  readonly crashes: string[] = [];
  readonly #plan: TierPlan;
  readonly #issuer: TestCluster;
  readonly #folder = fs.mkdtempSync("/dev/shm/spillway-tier-");
  readonly #logFolder = fs.mkdtempSync(join(tmpdir(), "spillway-tier-"));
  readonly #pods = new Map<string, Pod>();
  /** Also those that have been replaced. */
  readonly #allPods: Pod[] = [];
  readonly #children = new Set<ChildProcess>();
  readonly #cuts = new Set<{ readonly from: string; readonly to: string }>();
  readonly #entryCounts = new Map<string, number>();
  #ring: { readonly epoch: number; readonly members: number; readonly next: number };
  #publishing: Promise<void> = Promise.resolve();

  private constructor(plan: TierPlan, issuer: TestCluster) {
    this.#plan = plan;
    this.#issuer = issuer;
    this.fronts = namesOf("web", plan.fronts);
    this.relays = namesOf("relay", plan.relays ?? 0);
    this.logFile = join(this.#logFolder, "sidecars.log");
    fs.writeFileSync(this.logFile, "");
    this.#ring = { epoch: 1, members: plan.reliefs, next: plan.reliefs };
    process.once("exit", this.close);
  }

  /** Starts all sidecars, and waits until the relief pods are ready. */
  static async start(plan: TierPlan): Promise<TierProcesses> {
    assertMayRunRelief();
    const started = new TierProcesses(plan, await createTestCluster("test", 24 * 3_600_000));
    try {
      const waiting = [...started.reliefs, ...started.relays, ...started.fronts];
      while (waiting.length > 0) {
        await Promise.all(waiting.splice(0, startsAtOnce).map((it) => started.start(it)));
      }
      await started.ready();
      return started;
    } catch (error) {
      const log = fs.readFileSync(started.logFile, "utf8").slice(-2_000);
      started.close();
      throw new Error(`the tier has not started. Its log ends with:\n${log}`, { cause: error });
    }
  }

  /** The members, and those that are joining. */
  get reliefs(): readonly string[] {
    return namesOf("relief", Math.max(this.#ring.members, this.#ring.next));
  }

  /** The option `sidecar` of a `SessionCacheManager` at a front. */
  sidecarOf(name: string): { readonly socketPath: string; readonly tier: string } {
    return { socketPath: join(this.#pod(name).folder, "app.sock"), tier };
  }

  /** Where a front serves the Redis protocol, if the spec has `redis`. */
  redisSocketOf(name: string): string {
    return join(this.#pod(name).folder, "redis.sock");
  }

  pidOf(name: string): number {
    const pid = this.#pod(name).child?.pid;
    if (pid === undefined) throw new Error(`${name} does not run`);
    return pid;
  }

  /** Starts a sidecar, with the files that it had before, and waits until it listens. */
  async start(name: string): Promise<void> {
    const pod = this.#pods.get(name) ?? (await this.#createPod(name));
    const readyFile = join(pod.folder, "ready.json");
    fs.rmSync(readyFile, { force: true });
    await this.#publish();
    this.#spawn(pod);
    const read = () => JSON.parse(fs.readFileSync(readyFile, "utf8")) as SidecarAddresses;
    pod.addresses = await eventually(read, { what: `the start of ${name}`, intervalMs: 50 });
    for (const proxy of pod.proxies.values()) void proxy.close();
    pod.proxies.clear();
    await this.#publish();
  }

  /** Ends a sidecar, and waits for its exit. */
  end(name: string, signal: "SIGKILL" | "SIGTERM"): Promise<void> {
    return this.#end(this.#pod(name), signal);
  }

  /** Stops a sidecar with SIGSTOP. @returns a function that lets it continue. */
  pause(name: string): () => void {
    const { child } = this.#pod(name);
    if (child === undefined) throw new Error(`${name} does not run`);
    child.kill("SIGSTOP");
    return () => void child.kill("SIGCONT");
  }

  /**
   * Holds back the bytes that some pods send to others. The other direction still works.
   * @returns a function that delivers them, as TCP does when a partition heals.
   */
  cut(senders: readonly string[], receivers: readonly string[]): () => void {
    const cuts = senders.flatMap((from) => receivers.map((to) => ({ from, to })));
    for (const cut of cuts) this.#cuts.add(cut);
    this.#applyCuts();
    return () => {
      for (const cut of cuts) this.#cuts.delete(cut);
      this.#applyCuts();
    };
  }

  /**
   * Starts a new pod with an empty store for a member, as after a deletion by force. The old one is
   * not ended, and gets no further configuration.
   * @returns a function that kills the old one.
   */
  async replace(name: string): Promise<() => Promise<void>> {
    const old = this.#pod(name);
    await this.#createPod(name);
    await this.start(name);
    return async () => {
      await this.#end(old, "SIGKILL");
      fs.rmSync(old.folder, { recursive: true, force: true });
    };
  }

  /** Changes the number of members. A pod that leaves keeps its store for a later return. */
  async resize(count: number): Promise<void> {
    while (this.#ring.members !== count) {
      const { members } = this.#ring;
      const next = Math.min(count, members + 1);
      if (next > members) await this.start(`relief-${members}`);
      for (const ring of [
        { members, next },
        { members: next, next },
      ]) {
        await this.ready();
        this.#ring = { ...ring, epoch: this.#ring.epoch + 1 };
        await this.#publish();
      }
      await this.ready();
      const leaving = namesOf("relief", members).slice(next);
      await Promise.all(leaving.map((name) => this.end(name, "SIGTERM")));
    }
  }

  /** Waits until each relief pod is in sync in the current epoch, and relays too are Ready. */
  async ready(): Promise<void> {
    const check = async (): Promise<true> => {
      for (const name of [...this.reliefs, ...this.relays]) {
        const probe = await this.#get(name, "/readyz");
        if (!probe.ok) throw new Error(`${name} is not ready: ${probe.text}`);
      }
      for (const name of this.reliefs) {
        const epoch = await this.metricOf(name, "spillway_relief_epoch");
        if (epoch !== this.#ring.epoch) throw new Error(`${name} is in sync in epoch ${epoch}`);
      }
      return true;
    };
    await eventually(check, {
      what: "the readiness of the relief pods",
      intervalMs: this.#plan.probeMs ?? 200,
    });
  }

  /** Waits until each member is the primary of about its share of the partitions. */
  async balanced(): Promise<void> {
    const least = (0.75 * partitionCount) / this.reliefs.length;
    for (const name of this.reliefs) {
      const count = () => this.metricOf(name, "spillway_relief_primary_partitions");
      const what = `the return of the partitions to ${name}`;
      await eventually(async () => (await count()) >= least, { what, intervalMs: 200 });
    }
  }

  /** Changes the size of one front's table, which makes its sidecar replace the table. */
  resizeTable(name: string, entryCount: number): Promise<void> {
    this.#entryCounts.set(name, entryCount);
    return this.#publish();
  }

  /**
   * All metrics of a pod, rendered after this call began. A sidecar caches them for a second, and
   * its CPU time makes each rendering differ from the one before.
   */
  async metricsOf(name: string): Promise<string> {
    const { text: earlier } = await this.#get(name, "/metrics");
    return eventually(async () => {
      const { text } = await this.#get(name, "/metrics");
      return text !== earlier && text;
    });
  }

  /** The value of a metric of the tier at a pod, or NaN. It may be a second old, so poll it. */
  async metricOf(name: string, metric: string): Promise<number> {
    const { text } = await this.#get(name, "/metrics");
    return Number(new RegExp(`^${metric}\\{tier="${tier}"\\} (.+)$`, "m").exec(text)?.[1]);
  }

  /** Kills every process, and removes all files. */
  readonly close = (): void => {
    process.off("exit", this.close);
    for (const child of this.#children) child.kill("SIGKILL");
    for (const pod of this.#allPods) {
      pod.child = undefined;
      for (const proxy of pod.proxies.values()) void proxy.close();
      pod.proxies.clear();
    }
    for (const folder of [this.#folder, this.#logFolder]) {
      fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    }
  };

  #pod(name: string): Pod {
    const pod = this.#pods.get(name);
    if (pod === undefined) throw new Error(`there is no pod ${name}`);
    return pod;
  }

  async #get(name: string, path: string) {
    const url = `http://${host}:${this.#pod(name).addresses?.admin?.port}${path}`;
    const response = await fetch(url, { signal: AbortSignal.timeout(5_000) });
    return { ok: response.ok, text: await response.text() };
  }

  async #createPod(name: string): Promise<Pod> {
    const before = this.#allPods.filter((it) => it.name === name).length;
    const nodeId = before === 0 ? name : `${name}.${before}`;
    const folder = join(this.#folder, nodeId);
    const leaf = await this.#issuer.leaf(nodeId);
    fs.mkdirSync(folder, { mode: 0o700 });
    fs.writeFileSync(join(folder, "ca.pem"), this.#issuer.ca.certificatePem);
    fs.writeFileSync(join(folder, "certificate.pem"), leaf.certificatePem);
    fs.writeFileSync(join(folder, "key.pem"), leaf.privateKeyPem, { mode: 0o600 });
    const pod = {
      name,
      nodeId,
      folder,
      proxies: new Map(),
      child: undefined,
      addresses: undefined,
    };
    this.#pods.set(name, pod);
    this.#allPods.push(pod);
    return pod;
  }

  #spawn(pod: Pod): void {
    const main = join(this.#plan.releaseOf?.(pod.name) ?? checkout, "dist/sidecar/main.js");
    const program = pod.name.startsWith("relief") ? this.#plan.reliefProgram : undefined;
    const args = [program ?? main, "--config", join(pod.folder, "config"), "--parent-pipe", "3"];
    const before = this.#plan.beforeOf?.(pod.name);
    if (before !== undefined) args.unshift("-c", `${before} && exec "$@"`, "sh", process.execPath);
    const child = spawn(before === undefined ? process.execPath : "sh", args, {
      stdio: ["ignore", "pipe", "pipe", "pipe"],
      env: { ...process.env, MALLOC_ARENA_MAX: "1", ...this.#plan.envOf?.(pod.name) },
    });
    let lastOutput = "";
    for (const output of [child.stdout, child.stderr]) {
      output?.setEncoding("utf8").on("data", (text: string) => {
        lastOutput = (lastOutput + text).slice(-1_000);
        if (!fs.existsSync(this.#logFolder)) return;
        fs.appendFileSync(this.logFile, text.replaceAll(/^(?=.)/gm, `${pod.nodeId} `));
      });
    }
    pod.child = child;
    this.#children.add(child);
    child.once("exit", (code, signal) => {
      this.#children.delete(child);
      if (pod.child !== child) return;
      pod.child = undefined;
      this.crashes.push(`${pod.nodeId} has ended with ${code ?? signal}: ${lastOutput}`);
    });
  }

  async #end(pod: Pod, signal: NodeJS.Signals): Promise<void> {
    const { child } = pod;
    if (child === undefined) return;
    pod.child = undefined;
    child.kill(signal);
    const [code] = (await once(child, "exit")) as [number | null];
    if (signal === "SIGTERM" && code !== 0) {
      this.crashes.push(`${pod.nodeId} has ended with ${code} after SIGTERM`);
    }
  }

  #applyCuts(): void {
    const isCut = (sender: Pod, receiver: Pod): boolean =>
      [...this.#cuts].some(({ from, to }) => from === sender.name && to === receiver.name);
    for (const target of this.#allPods) {
      for (const [dialler, proxy] of target.proxies) {
        const apply = (direction: Direction, isFrozen: boolean): void =>
          isFrozen ? proxy.freeze([direction]) : proxy.thaw([direction]);
        apply("toTarget", isCut(dialler, target));
        apply("fromTarget", isCut(target, dialler));
      }
    }
  }

  /** Opens the proxies that are missing, and writes the configurations that have changed. */
  #publish(): Promise<void> {
    this.#publishing = this.#publishing.then(async () => {
      for (const target of this.#plan.isDirect === true ? [] : this.#pods.values()) {
        for (const dialler of this.#pods.values()) {
          const address = this.fronts.includes(target.name) ? undefined : target.addresses?.peer;
          if (address === undefined || dialler === target || target.proxies.has(dialler)) continue;
          const proxy = await TcpProxy.open(address, this.#plan.nextDelayMs);
          // The target may have restarted meanwhile.
          if (address === target.addresses?.peer) target.proxies.set(dialler, proxy);
          else void proxy.close();
        }
      }
      this.#applyCuts();
      for (const pod of this.#pods.values()) {
        const file = join(pod.folder, "config");
        const text = JSON.stringify(this.#configOf(pod));
        if (fs.existsSync(file) && fs.readFileSync(file, "utf8") === text) continue;
        fs.writeFileSync(`${file}.new`, text);
        fs.renameSync(`${file}.new`, file);
      }
    });
    return this.#publishing;
  }

  #configOf(pod: Pod): Json {
    const { name, nodeId, folder } = pod;
    const usesRelays = this.fronts.includes(name) && this.relays.length > 0;
    const staticPeers = (usesRelays ? this.relays : this.reliefs).flatMap((peer) => {
      const target = this.#pods.get(peer);
      const isDirect = this.#plan.isDirect === true && target !== pod;
      const port = (isDirect ? target?.addresses?.peer : target?.proxies.get(pod))?.port;
      return port === undefined ? [] : [{ nodeId: target?.nodeId, host, port }];
    });
    const takesPart = [...this.fronts, ...this.relays, ...this.reliefs].includes(name);
    const shared = this.#resourceOf(name);
    const unsharedName = this.fronts.includes(name) ? this.#plan.unsharedTier : undefined;
    const unshared = { ...shared, name: unsharedName, participants: undefined };
    return {
      clusterId: "test",
      namespace: "test",
      nodeId,
      stateFolder: this.#plan.volumeOf?.(name) ?? join(folder, "state"),
      sharedMemoryFolder: join(folder, "tables"),
      identity: {
        certificateFile: join(folder, "certificate.pem"),
        privateKeyFile: join(folder, "key.pem"),
        caFile: join(folder, "ca.pem"),
      },
      listeners: {
        peer: { host },
        admin: { host },
        appSocket: join(folder, "app.sock"),
        // A sidecar with this socket also opens the Redis port, and these all run on one host.
        redisSocket: this.fronts.includes(name) ? this.redisSocketOf(name) : "",
        readyFile: join(folder, "ready.json"),
      },
      discovery: { staticPeers },
      resources: takesPart ? [shared, ...(unsharedName === undefined ? [] : [unshared])] : [],
    };
  }

  #resourceOf(pod: string): Json {
    const { epoch, members, next } = this.#ring;
    const owners = (count: number) =>
      namesOf("relief", count).map((name) => ({
        name,
        nodeId: this.#pods.get(name)?.nodeId ?? "",
      }));
    const entryCount = this.#entryCounts.get(pod);
    const spec = sessionTierSpec.parse({
      front: tierManifest().spec.front,
      ...this.#plan.spec,
      table: { ...this.#plan.spec?.["table"], ...(entryCount !== undefined && { entryCount }) },
      ...this.#plan.specOf?.(pod),
    });
    const kind = "SessionTier";
    return {
      kind,
      name: tier,
      spec: sidecarResource({ kind, spec }, { name: tier }).spec,
      participants: {
        fronts: this.fronts,
        relays: this.relays,
        owners: owners(members),
        nextOwners: next === members ? [] : owners(next),
        epoch,
        hashSeed: "0123456789abcdef",
      },
    };
  }
}

function namesOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
}
