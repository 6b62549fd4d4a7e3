/**
 * Watches a Deployment and records each change of its replicas. If the API server stops, the watch
 * restarts, and sees only the last of the changes that it missed.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { shellEnvironment } from "./pod-cluster.ts";

const againAfterMs = 1_000;

export class ScaledReplicas {
  readonly #args: readonly string[];
  readonly #seen: number[] = [];
  #watch: ChildProcess | undefined;
  #again: NodeJS.Timeout | undefined;

  /** @param target such as `deployment/worker`. */
  constructor(namespace: string, target: string) {
    const shape = 'jsonpath={.spec.replicas}{"\\n"}';
    this.#args = ["-n", namespace, "get", target, "-o", shape, "--watch"];
    this.#begin();
  }

  /** Replicas that are asked for now; undefined before the first answer. */
  get now(): number | undefined {
    return this.#seen.at(-1);
  }

  /** Times that replicas were lowered. */
  get lowered(): number {
    return this.#steps.filter((it) => it < 0).length;
  }

  /** Replicas that were taken away, over all times. */
  get removed(): number {
    return -this.#steps.filter((it) => it < 0).reduce((sum, it) => sum + it, 0);
  }

  /** Every number that was asked for, in this order. */
  toString(): string {
    return this.#seen.join(" → ");
  }

  close(): void {
    clearTimeout(this.#again);
    this.#watch?.removeAllListeners("exit").kill();
  }

  #begin(): void {
    const env = { ...process.env, ...shellEnvironment() };
    const watch = spawn("kubectl", [...this.#args], { env, stdio: ["ignore", "pipe", "ignore"] });
    this.#watch = watch;
    createInterface({ input: watch.stdout }).on("line", (line) => {
      // Changes of the status come too.
      if (Number(line) !== this.#seen.at(-1)) this.#seen.push(Number(line));
    });
    watch.on("exit", () => {
      this.#again = setTimeout(() => {
        this.#begin();
      }, againAfterMs);
    });
  }

  get #steps(): number[] {
    return this.#seen.slice(1).map((it, index) => it - (this.#seen[index] ?? it));
  }
}
