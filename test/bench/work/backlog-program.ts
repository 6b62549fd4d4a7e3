/**
 * A program for backlog.ts: `backlog-program.ts SYSTEM SETUP`. It does what its parent process
 * asks, and responds with a time in ms.
 */
import { setTimeout as delay } from "node:timers/promises";
import { summarise } from "../report.ts";
import { payloadBytes, type Setup } from "./system.ts";
import { backlogSystems } from "./systems.ts";

export type Command =
  /** Adds jobs with one call for each `pageSize`. It responds with the time of all calls. */
  | { readonly type: "bulk"; readonly count: number }
  /** Adds jobs one at a time, and responds with the median time of one. */
  | { readonly type: "single"; readonly count: number }
  /** Starts a worker. It responds with the time from the first start to the last end. */
  | {
      readonly type: "drain";
      readonly count: number;
      readonly slots: number;
      readonly jobMs: number;
    };

const pageSize = 500;

const [name = "", setupText = ""] = process.argv.slice(2);
const setup = JSON.parse(setupText) as Setup;
const system = backlogSystems[name];
if (system === undefined) throw new Error(`no system ${name}`);
const { adder, work } = system;
const request = new Uint8Array(payloadBytes).fill(0x61);
let add: ReturnType<typeof adder> | undefined;

async function timeAdds(count: number, size: number): Promise<number[]> {
  add ??= adder(setup);
  const timesMs: number[] = [];
  for (let left = count; left > 0; left -= size) {
    const startMs = performance.now();
    await add(Array(Math.min(left, size)).fill(request));
    timesMs.push(performance.now() - startMs);
  }
  return timesMs;
}

async function drain(count: number, slots: number, jobMs: number): Promise<number> {
  const last = Promise.withResolvers<number>();
  let ended = 0;
  let firstMs = 0;
  const end = (): void => {
    if (++ended === count) last.resolve(performance.now() - firstMs);
  };
  const worker = work(setup, slots, () => {
    firstMs ||= performance.now();
    return jobMs === 0 ? end() : delay(jobMs).then(end);
  });
  const tookMs = await last.promise;
  await worker.close();
  return tookMs;
}

async function run(command: Command): Promise<number> {
  if (command.type === "drain") return drain(command.count, command.slots, command.jobMs);
  if (command.type === "bulk") {
    return (await timeAdds(command.count, pageSize)).reduce((sum, it) => sum + it);
  }
  return summarise({ case: "", system: "", unit: "" }, await timeAdds(command.count, 1)).median;
}

process.on("disconnect", () => process.exit(0));
process.on("message", (command: Command) => {
  void run(command).then((timeMs) => process.send?.(timeMs));
});
process.send?.(0);
