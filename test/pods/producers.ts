/** Pods that add jobs to the Demand `asks`, and pods that work on them. */
import { kubectl, kubectlAside, read } from "./pod-cluster.ts";
import { podTemplate, programPod } from "./program-pods.ts";
import type { WorkerLine } from "./programs/worker.ts";
import { ends } from "./route.ts";

/** Pods that add jobs. */
export function asksDeployment(replicas: number, graceSeconds = 90, node?: string): object {
  const pod = { run: ["facts.ts", "stay"], labels: ends.asks, graceSeconds, ...(node && { node }) };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "asks" },
    spec: { replicas, selector: { matchLabels: ends.asks }, template: podTemplate(pod) },
  };
}

/** A pod that works on jobs one by one. */
export function worker(name: string, workMs: number): object {
  const env = { CAPABILITY: "does", WORK_MS: String(workMs) };
  return programPod(name, { run: ["worker.ts"], labels: ends.does, env, graceSeconds: 5 });
}

interface PodObject {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly status: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

/** Those of a namespace. */
export class Producers {
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  /** Pods that are ready and do not end. */
  pods(): readonly string[] {
    const selector = `app=${ends.asks.app}`;
    const args = ["pods", "-n", this.#namespace, "-l", selector];
    const { items } = read<{ readonly items: readonly PodObject[] }>(args);
    return items.flatMap(({ metadata: { name, deletionTimestamp }, status }) => {
      const ready = status.conditions?.some((it) => it.type === "Ready" && it.status === "True");
      return ready === true && deletionTimestamp === undefined ? [name] : [];
    });
  }

  /** One of them. @throws {Error} when there is no other. */
  pod(except: readonly string[] = []): string {
    const found = this.pods().find((it) => !except.includes(it));
    if (found === undefined) throw new Error("there is no other pod yet");
    return found;
  }

  /** Adds jobs. @returns job ids of those that were accepted, also when the pod ends meanwhile. */
  async add(pod: string, count: number): Promise<readonly string[]> {
    const args = [...this.#program(pod), "add", String(count)];
    const told = await kubectlAside(args, { mayFail: true });
    // The last line may be cut.
    return told.split("\n").slice(0, -1);
  }

  /** How many jobs are how, as one pod knows. */
  look(pod: string, ids: readonly string[]): Readonly<Record<string, number>> {
    const told = kubectl([...this.#program(pod), "look"], { input: ids.join("\n") });
    return JSON.parse(told) as Record<string, number>;
  }

  #program(pod: string): string[] {
    const command = ["node", "/programs/jobs.ts"];
    return ["-n", this.#namespace, "exec", "-i", pod, "-c", "app-0", "--", ...command];
  }
}

/** What a worker told. */
export interface NamedWorkerLine extends WorkerLine {
  readonly worker: string;
}

/** What a worker told of jobs. */
export function workerLines(namespace: string, name: string): readonly NamedWorkerLine[] {
  const lines = kubectl(["-n", namespace, "logs", name, "-c", "app-0"]).split("\n");
  return lines
    .filter((it) => it.startsWith("{"))
    .map((it) => ({ worker: name, ...(JSON.parse(it) as WorkerLine) }));
}
