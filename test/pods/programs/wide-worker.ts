/** Runs `worker.ts`, and also pulls for the Capabilities of its arguments, which have no work. */
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

async function pullForEver(capability: string): Promise<never> {
  const path = `/v1/capabilities/${capability}/pull`;
  for (;;) {
    await call({ method: "POST", path, body: { wait: "20s" } }).catch(() => undefined);
    await delay(1_000);
  }
}

await Promise.all([import("./worker.ts"), ...process.argv.slice(2).map(pullForEver)]);
