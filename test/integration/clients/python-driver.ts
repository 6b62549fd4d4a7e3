/** The contract suite's driver for the Python client. It passes each call to a Python program. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Json } from "../../support/manifests.ts";
import { pythonPath } from "../../support/python.ts";
import type { Driver, DriverSetup } from "./driver.ts";

const program = join(import.meta.dirname, "../../../clients/python/tests/contract_driver.py");

/** Starts a producer and a worker in one child process. */
export async function startPythonDriver({ report, ...setup }: DriverSetup): Promise<Driver> {
  const child = spawn(pythonPath(), [program, JSON.stringify(setup)], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  const replies: ((reply: Json) => void)[] = [];
  createInterface(child.stdout).on("line", (line) => {
    const { id, reply, event } = JSON.parse(line);
    if (event === undefined) replies[id]?.(reply);
    else report(event);
  });
  const call = (method: string, ...args: unknown[]): Promise<Json> =>
    new Promise((resolve, reject) => {
      const id = replies.push(resolve) - 1;
      child.stdin.write(`${JSON.stringify({ id, method, args })}\n`);
      void exited.then(() => reject(new Error("the Python driver has ended")));
    });
  return {
    add: (demand, task, options) => call("add", demand, task, options),
    outcome: (ticket) => call("outcome", ticket),
    cancel: (ticket) => call("cancel", ticket),
    admin: (...given) => call("admin", ...given),
    async close() {
      child.stdin.end();
      await exited;
    },
  };
}
