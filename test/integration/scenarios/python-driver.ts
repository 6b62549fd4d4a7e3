import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Driver, DriverSetup } from "../../scenarios/rig/driver.ts";
import type { Json } from "../../support/manifests.ts";
import { pythonPath } from "../../support/python.ts";

const program = join(import.meta.dirname, "../../../clients/python/tests/scenario_driver.py");
const dateFields = new Set(["createdAt", "since", "until"]);

/** The `next` of a schedule is a date, and that of a page is a cursor. */
function revive(this: object, name: string, value: Json): unknown {
  return dateFields.has(name) || (name === "next" && "cron" in this) ? new Date(value) : value;
}

/** One Python process, which has the drivers of all scenarios. */
export class PythonDrivers {
  /** The test mode's clock at the last reply. */
  nowEpochMs = 0;
  readonly #child;
  readonly #exited: Promise<unknown>;
  readonly #replies: ((reply: Json) => void)[] = [];
  readonly #setups = new Map<string, DriverSetup>();

  /** @param sockets those of the producer and of the worker, or none for the test mode. */
  constructor(sockets: readonly string[]) {
    this.#child = spawn(pythonPath(), [program, ...sockets]);
    let log = "";
    this.#child.stderr.on("data", (data) => (log += String(data)));
    this.#child.stdin.on("error", () => undefined);
    this.#exited = once(this.#child, "close").then(() => ({
      error: { message: `The Python driver has ended: ${log.slice(-4_000)}` },
    }));
    createInterface(this.#child.stdout).on("line", (line) => {
      const sent = JSON.parse(line, revive);
      if (sent.event === undefined) this.#replies[sent.id]?.(sent);
      else this.#setups.get(sent.demand)?.report(sent.event);
    });
  }

  async open(setup: DriverSetup): Promise<Driver> {
    const call: Driver["call"] = (method, ...args) => this.#call(setup.name, method, args);
    this.#setups.set(setup.name, setup);
    await call("open", setup);
    return { call, close: () => call("close") };
  }

  async close(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#exited;
  }

  async #call(demand: string, method: string, args: unknown[]): Promise<Json> {
    const { value, error, nowEpochMs } = await new Promise<Json>((resolve) => {
      const id = this.#replies.push(resolve) - 1;
      this.#child.stdin.write(`${JSON.stringify({ id, demand, method, args })}\n`);
      void this.#exited.then(resolve);
    });
    this.nowEpochMs = nowEpochMs;
    if (error !== undefined) throw Object.assign(new Error(error.message), error);
    return value ?? undefined;
  }
}
