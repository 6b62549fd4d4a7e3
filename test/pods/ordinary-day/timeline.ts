/**
 * Watches a namespace: its Demands, pods and events, and the log of each container from its start.
 * So a test waits without polling the cluster, and still has the logs of pods that were deleted.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { sidecarName } from "../../../operator/injection/index.ts";
import type { DemandStatus, StoredTerm } from "../../../resources/index.ts";
import { kubectl, shellEnvironment, systemNamespace } from "../pod-cluster.ts";

interface Ending {
  readonly exitCode: number;
  readonly reason?: string;
}

interface Container {
  readonly name: string;
  readonly containerID?: string;
  readonly state: { readonly running?: object; readonly terminated?: Ending };
  readonly lastState: { readonly terminated?: Ending };
}

interface PodJson {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
    readonly labels?: Readonly<Record<string, string>>;
  };
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly initContainerStatuses?: readonly Container[];
    readonly containerStatuses?: readonly Container[];
  };
}

interface DemandJson {
  readonly metadata: { readonly name: string };
  readonly status?: Partial<DemandStatus>;
}

interface EventJson {
  readonly type: string;
  readonly reason: string;
  readonly message: string;
  readonly involvedObject: { readonly kind: string; readonly name: string };
}

/** The latest state of a pod that exists. */
export interface Pod {
  readonly name: string;
  /** Its label `app`. */
  readonly app: string | undefined;
  readonly node: string | undefined;
  readonly isReady: boolean;
  readonly isStopping: boolean;
}

/** A line of JSON from `programs/steady-producer.ts` or `programs/worker.ts`. */
export interface ProgramLine {
  readonly pod: string;
  readonly what: string;
  readonly atMs: number;
  readonly id?: string;
  readonly status?: number;
  readonly code?: string;
}

interface Entry {
  readonly atMs: number;
  readonly source: string;
  readonly text: string;
}

export class Timeline {
  readonly pods = new Map<string, Pod>();
  readonly terms: StoredTerm[] = [];
  /** The events of the Demands. */
  readonly events: EventJson[] = [];
  readonly programLines: ProgramLine[] = [];
  /** The pods whose sidecar has run out of memory or of heap. */
  readonly outOfMemory = new Set<string>();
  /** The containers that were killed, have failed or were restarted. */
  readonly failedContainers = new Set<string>();
  /** The ids of all containers of sidecars, with the names of their pods. */
  readonly sidecars = new Map<string, string>();
  /** The status of each Demand, by its name. */
  readonly statuses = new Map<string, Partial<DemandStatus>>();
  /** The status of the Demand `asks`, to which `terms` belong too. */
  status: Partial<DemandStatus> = {};

  readonly #namespace: string;
  readonly #startMs = Date.now();
  readonly #entries: Entry[] = [];
  readonly #lastTexts = new Map<string, string>();
  readonly #namesByUid = new Map<string, string>();
  readonly #followed = new Set<string>();
  readonly #children: ChildProcess[] = [];

  constructor(namespace: string) {
    this.#namespace = namespace;
    const own = `namespaces/${namespace}`;
    this.#watch<PodJson>(`/api/v1/${own}/pods`, (pod, type) => this.#onPod(pod, type));
    this.#watch<EventJson>(`/api/v1/${own}/events`, (event) => this.#onEvent(event));
    this.#watch<DemandJson>(`/apis/spillway.dev/v1alpha1/${own}/demands`, (it) =>
      this.#onDemand(it),
    );
  }

  /** Adds an entry, unless it repeats the last one of its source. */
  note(source: string, text: string, atMs = Date.now()): void {
    if (this.#lastTexts.get(source) === text) return;
    this.#lastTexts.set(source, text);
    this.#entries.push({ atMs, source, text });
  }

  /** Stops watching. @returns all entries in the order of time, with those of the operator. */
  close(): string {
    for (const child of this.#children) child.kill();
    const since = `--since-time=${new Date(this.#startMs).toISOString()}`;
    const operator = ["-n", systemNamespace, "-l", "app.kubernetes.io/component=operator"];
    const flags = [since, "--tail=-1", "--timestamps", "--ignore-errors"];
    for (const line of kubectl(["logs", ...operator, ...flags]).split("\n")) {
      if (line.includes(this.#namespace)) this.#onLog("operator", line);
    }
    const lineOf = ({ atMs, source, text }: Entry) =>
      `${((atMs - this.#startMs) / 1_000).toFixed(1).padStart(6)} s  ${source}: ${text}\n`;
    return this.#entries
      .toSorted((a, b) => a.atMs - b.atMs)
      .map(lineOf)
      .join("");
  }

  #onDemand({ metadata: { name }, status = {} }: DemandJson): void {
    this.statuses.set(name, status);
    if (name === "asks") this.status = status;
    const { term, conditions = [] } = status;
    for (const it of conditions)
      this.note(`${it.type} of ${name}`, `${it.status} ${it.reason}: ${it.message}`);
    if (term === undefined) return;
    if (name === "asks") this.terms.push(term);
    const { number, primary, backup, queueId, closed } = term;
    const members = [primary, backup].map((it) => (it ? `${it.pod}#${it.incarnation}` : "none"));
    const queue = `queue ${queueId}${closed === true ? ", closed" : ""}`;
    this.note(`TERM of ${name}`, `${number}, primary ${members.join(", backup ")}, ${queue}`);
  }

  #onEvent(event: EventJson): void {
    const { type, reason, message, involvedObject: about } = event;
    if (about.kind === "Demand") this.events.push(event);
    const isRoutine = type === "Normal" ? about.kind !== "Demand" : message.startsWith("Startup");
    if (!isRoutine) {
      this.note(`event of ${about.kind} ${about.name}`, `${reason}: ${message}`);
    }
  }

  #onPod({ metadata, spec, status }: PodJson, type: string): void {
    const { name, uid, labels, deletionTimestamp } = metadata;
    this.#namesByUid.set(uid, name);
    const { conditions = [], initContainerStatuses = [], containerStatuses = [] } = status;
    const isReady = conditions.some((it) => it.type === "Ready" && it.status === "True");
    const isStopping = deletionTimestamp !== undefined;
    this.pods.set(name, { name, app: labels?.["app"], node: spec.nodeName, isReady, isStopping });
    if (type === "DELETED") this.pods.delete(name);
    const state = isStopping ? "stopping" : isReady ? "ready" : "not ready";
    const place = spec.nodeName ?? "no node";
    this.note(`pod ${name}`, this.pods.has(name) ? `${state} on ${place}` : "gone");
    for (const it of [...initContainerStatuses, ...containerStatuses]) this.#onContainer(name, it);
  }

  #onContainer(pod: string, { name, containerID, state, lastState }: Container): void {
    const isSidecar = name === sidecarName;
    const ending = state.terminated ?? lastState.terminated;
    if (ending !== undefined) this.note(`${name} of ${pod}`, `${ending.reason} ${ending.exitCode}`);
    if (isSidecar && ending?.reason === "OOMKilled") this.outOfMemory.add(pod);
    if (ending && (ending.exitCode !== 0 || lastState.terminated)) {
      this.failedContainers.add(`${name} of ${pod}: ${ending.reason} ${ending.exitCode}`);
    }
    if (containerID === undefined || this.#followed.has(containerID)) return;
    if (state.running === undefined && state.terminated === undefined) return;
    this.#followed.add(containerID);
    if (isSidecar) this.sidecars.set(containerID.replace("containerd://", ""), pod);
    const args = ["-n", this.#namespace, "logs", pod, "-c", name, "--follow"];
    if (isSidecar) this.#stream([...args, "--timestamps"], (line) => this.#onLog(pod, line));
    else this.#stream(args, (line) => this.#onProgramLine(pod, line));
  }

  #onLog(source: string, stamped: string): void {
    const [stamp = ""] = stamped.split(" ", 1);
    const line = stamped.slice(stamp.length + 1);
    if (line.includes("heap out of memory")) this.outOfMemory.add(source);
    if (line.includes("DUPLICATE_SESSION")) return;
    const text = line
      .replaceAll(/"(time|pid|component)":[^,]*,|"level":"info",|"/g, "")
      .replaceAll(/[-0-9a-f]{36}/g, (uid) => this.#namesByUid.get(uid) ?? uid);
    this.note(source, text.slice(0, 400), Date.parse(stamp) || Date.now());
  }

  #onProgramLine(pod: string, line: string): void {
    if (!/^\{.*\}$/.test(line)) return;
    const parsed = { ...(JSON.parse(line) as ProgramLine), pod };
    this.programLines.push(parsed);
    if (parsed.what === "add") this.note(`adds of ${pod}`, parsed.code ?? "acknowledged");
  }

  #watch<T>(path: string, onChange: (object: T, type: string) => void): void {
    // Without a resource version it would be a streamed list, which an older etcd cannot serve.
    this.#stream(["get", "--raw", `${path}?watch=1&resourceVersion=0`], (line) => {
      // The last line is cut if the watch is ended in the middle of it.
      if (!line.endsWith("}}")) return;
      const { type, object } = JSON.parse(line) as { type: string; object: T };
      if (type === "ERROR") throw new Error(`the watch of ${path} has failed: ${line}`);
      onChange(object, type);
    });
  }

  #stream(args: readonly string[], onLine: (line: string) => void): void {
    const env = { ...process.env, ...shellEnvironment() };
    const child = spawn("kubectl", [...args], { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#children.push(child);
    createInterface({ input: child.stdout }).on("line", onLine);
    createInterface({ input: child.stderr }).on("line", (it) => this.note("kubectl", it));
  }
}
