/**
 * Counts the thumbnails that the workers made, from their logs. Each worker pod's log is streamed,
 * so that nothing is lost when the pod is deleted. Lines are deduplicated by job id and attempt, so
 * a log that is read twice counts once.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { kubectlAside, shellEnvironment } from "./pod-cluster.ts";

/** New pods are looked for this often. */
const lookEveryMs = 1_000;
/** A worker's line for a thumbnail: its id and the attempt. Source: examples, worker.ts. */
const madeLine = /^(\S+ attempt \d+): \d+ wide in/;

export class MadeThumbnails {
  readonly #namespace: string;
  readonly #made = new Set<string>();
  readonly #logs = new Map<string, ChildProcess>();
  readonly #closing = new AbortController();
  readonly #looking: Promise<void>;

  constructor(namespace: string) {
    this.#namespace = namespace;
    this.#looking = this.#look();
  }

  /** Thumbnails that were made up to now, as far as it is known. */
  get count(): number {
    return this.#made.size;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#looking;
    for (const log of this.#logs.values()) log.kill();
  }

  async #look(): Promise<void> {
    const { signal } = this.#closing;
    const selector = ["-l", "app=thumbnails-worker", "--request-timeout=5s"];
    const args = ["-n", this.#namespace, "get", "pods", "-o", "name", ...selector];
    while (!signal.aborted) {
      // While there is no API server, nobody is new.
      const pods = await kubectlAside(args).catch(() => "");
      for (const pod of pods.split("\n")) {
        if (pod !== "" && !this.#logs.has(pod)) this.#follow(pod);
      }
      await delay(lookEveryMs, undefined, { signal }).catch(() => undefined);
    }
  }

  #follow(pod: string): void {
    const args = ["-n", this.#namespace, "logs", "-f", pod, "-c", "worker"];
    const env = { ...process.env, ...shellEnvironment() };
    const log = spawn("kubectl", args, { env, stdio: ["ignore", "pipe", "ignore"] });
    this.#logs.set(pod, log);
    createInterface({ input: log.stdout }).on("line", (line) => {
      const [, made] = madeLine.exec(line) ?? [];
      if (made !== undefined) this.#made.add(made);
    });
    // A log that is not there yet, or was cut, is read again from its beginning.
    log.on("exit", () => this.#logs.delete(pod));
  }
}
