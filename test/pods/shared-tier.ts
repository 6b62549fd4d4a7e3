/** A SessionTier whose pods share their sessions, as tests on pods use it. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { eventually } from "../support/eventually.ts";
import { kubectl, kubectlAside, readAside, shellEnvironment } from "./pod-cluster.ts";
import { apply, programImage } from "./program-pods.ts";
import type { Load, Tally } from "./programs/sessions.ts";

/** How a front differs from most. */
export interface FrontOptions {
  /** It runs the example's web program, which uses the tier `sessions`. @default false */
  readonly hasWeb?: boolean;
  /** The one tier that selects it. @default all tiers do */
  readonly onlyOf?: string;
}

/** A pod in which loads can run. */
export function frontPod(name: string, { hasWeb = false, onlyOf = "all" }: FrontOptions = {}) {
  const container = {
    name: "app-0",
    image: programImage,
    args: hasWeb ? ["/app/web.js"] : ["-e", "setInterval(() => {}, 1e6)"],
    volumeMounts: [{ name: "programs", mountPath: "/programs" }],
    env: [{ name: "PORT", value: "8080" }],
    resources: { requests: { cpu: "5m", memory: "48Mi" }, limits: { memory: "768Mi" } },
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
  };
  const annotations = { "spillway.dev/cpu-request": "20m" };
  const spec = {
    securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
    terminationGracePeriodSeconds: 2,
    containers: [container],
    volumes: [{ name: "programs", configMap: { name: "programs" } }],
  };
  const metadata = { name, labels: { tier: onlyOf }, annotations };
  return { apiVersion: "v1", kind: "Pod", metadata, spec };
}

/** Prints a row of a table. @returns how often each status came in all. */
export function sumUp(what: string, tallies: readonly Tally[]): Tally["statuses"] {
  const statuses: Tally["statuses"] = {};
  for (const [status, count] of tallies.flatMap((it) => Object.entries(it.statuses))) {
    statuses[status] = (statuses[status] ?? 0) + count;
  }
  const slowestMs = Math.max(...tallies.map((it) => it.slowestMs));
  process.stdout.write(`sessions: ${JSON.stringify({ what, statuses, slowestMs })}\n`);
  return statuses;
}

/** A load that has had its first result. */
export interface RunningLoad {
  /** Stops a load with `perSecond`. Any other is waited for. */
  readonly end: () => Promise<Tally>;
}

/** One tier in a namespace that has the programs. */
export class SharedTier {
  readonly #namespace: string;
  readonly name: string;
  /** Its first three relief pods. */
  readonly reliefs: readonly string[];
  /** The `spec.relay` of the next `apply`. */
  relay: { readonly replicas: number } | undefined;
  readonly #resources: object;

  /** @param resources Of its pods. The default is small, so that several tiers fit on one node. */
  constructor(namespace: string, name: string, resources: object = { requests: { cpu: "50m" } }) {
    this.#resources = resources;
    this.#namespace = namespace;
    this.name = name;
    this.reliefs = [0, 1, 2].map((it) => `${name}-relief-${String(it)}`);
  }

  /** Creates or changes it. */
  apply(relief: { readonly pods?: object; readonly [field: string]: unknown }, idle = "2h"): void {
    const matchExpressions = [{ key: "tier", operator: "In", values: ["all", this.name] }];
    const pods = { resources: this.#resources, ...relief.pods };
    const spec = {
      front: { selector: { matchExpressions } },
      table: { entryCount: 500, entrySizeBytes: 4_096 },
      ttl: { idle },
      relief: { ...relief, pods },
      relay: this.relay,
    };
    const kind = { apiVersion: "spillway.dev/v1alpha1", kind: "SessionTier" };
    apply(this.#namespace, [{ ...kind, metadata: { name: this.name }, spec }]);
  }

  remove(): void {
    kubectl(["-n", this.#namespace, "delete", "tier", this.name]);
  }

  /** Waits until the relief pods are ready, and these others too. */
  async ready(others: readonly string[] = []): Promise<void> {
    const wait = ["wait", "pod", ...this.reliefs, ...others, "--for=condition=Ready"];
    await eventually(() => kubectlAside(["-n", this.#namespace, ...wait]), {
      timeoutMs: 240_000,
      intervalMs: 1_000,
      what: "pods that are ready",
    });
  }

  /** Waits for a condition, such as `Ready=True Serving`. */
  async has(condition: string): Promise<void> {
    type Tier = { status: { conditions: Record<"type" | "status" | "reason", string>[] } };
    await eventually(
      async () => {
        const { status } = await readAside<Tier>(["-n", this.#namespace, "tier", this.name]);
        const all = status.conditions.map((it) => `${it.type}=${it.status} ${it.reason}`);
        if (!all.includes(condition)) throw new Error(all.join(", "));
        return true;
      },
      { timeoutMs: 120_000, intervalMs: 2_000, what: `${condition} of ${this.name}` },
    );
  }

  /** Starts a load in a pod, and waits for its first result. */
  async begin(pod: string, load: Omit<Load, "tier">): Promise<RunningLoad> {
    const exec = ["-n", this.#namespace, "exec", "-i", pod, "-c", "app-0", "--", "node"];
    const args = [...exec, "/programs/sessions.ts", JSON.stringify({ tier: this.name, ...load })];
    const child = spawn("kubectl", args, { env: { ...process.env, ...shellEnvironment() } });
    child.stdin.on("error", () => undefined);
    let output = "";
    child.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    const ended = Promise.all([text(child.stderr), once(child, "close")]);
    await Promise.race([once(child.stdout, "data"), ended]);
    const end = async (): Promise<Tally> => {
      child.stdin.end();
      const [errors] = await ended;
      if (child.exitCode !== 0) throw new Error(`the load at ${pod} failed: ${errors}`);
      return JSON.parse(output) as Tally;
    };
    if (output === "") await end();
    return { end };
  }

  /** Has a pod call once for each of many sessions. */
  async load(pod: string, load: Omit<Load, "tier" | "perSecond">): Promise<Tally> {
    return (await this.begin(pod, load)).end();
  }

  /** The same. @returns how often each status came. */
  async statuses(pod: string, load: Omit<Load, "tier" | "perSecond">): Promise<Tally["statuses"]> {
    return (await this.load(pod, load)).statuses;
  }
}
