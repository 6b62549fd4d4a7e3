/** Starts and stops the soak's `spillway up`, and the program of its tenants. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { recordOf } from "./processes.ts";
import { earlyWarmUp } from "./project.ts";
import type { SampledBuild } from "./sampled-build.ts";

export class Application implements AsyncDisposable {
  readonly #build: SampledBuild;
  readonly #output: number;
  #up: ChildProcess | undefined;
  #tenants: ChildProcess | undefined;

  constructor(build: SampledBuild) {
    this.#build = build;
    this.#output = openSync(join(build.results, "up.log"), "a");
  }

  get log(): string[] {
    return readFileSync(join(this.#build.results, "up.log"), "utf8").split("\n").slice(0, -1);
  }

  get producerSocket(): string {
    const { programs } = recordOf(this.#build);
    return programs.find(({ name }) => name === "producer")?.sidecar.socketPath ?? "";
  }

  /** @param checkout the built one whose command runs. */
  async start(checkout = this.#build.folder): Promise<void> {
    const { folder, results } = this.#build;
    const earlierLines = this.log.length;
    const args = [join(checkout, "dist/cli/main.js"), "up", "--relief=3", results];
    const up = this.#spawn(args, { XDG_RUNTIME_DIR: folder, XDG_STATE_HOME: folder });
    this.#up = up;
    const isReady = () => this.log.slice(earlierLines).some((it) => it.includes("Ctrl-C stops"));
    const options = { what: "the start of up", intervalMs: 500, timeoutMs: 180_000 };
    await eventually(() => up.exitCode !== null || isReady(), options);
    if (up.exitCode !== null) throw new Error(this.log.slice(earlierLines).join("\n"));
  }

  /** @returns its process id. */
  startTenants(minutes: number): number | undefined {
    const args = [this.#build.copyOf("tenants.ts"), "tenants", String(minutes)];
    this.#tenants = this.#spawn(args, { SPILLWAY_SOCKET: this.producerSocket });
    return this.#tenants.pid;
  }

  /** Stops all but the tenants, in order. */
  async stop(): Promise<void> {
    if (this.#up?.kill("SIGTERM") === true) await once(this.#up, "exit");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#tenants?.kill("SIGKILL");
    await this.stop();
  }

  #spawn(args: readonly string[], variables: NodeJS.ProcessEnv): ChildProcess {
    return spawn(process.execPath, [...earlyWarmUp, this.#build.probeOption, ...args], {
      cwd: this.#build.results,
      env: { ...process.env, ...variables },
      stdio: ["ignore", this.#output, this.#output],
    });
  }
}
