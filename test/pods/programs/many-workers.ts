/**
 * An application with a worker for each of its arguments, `CAPABILITY=HOW`, and a server on port
 * 8090 that knows no path. HOW is what the worker does with each job: `holds`, `late` (finishes it
 * after 3 s), `fails`, `rejects`, `does`.
 */
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

const lateMs = 3_000;
const error = { code: "BROKEN", message: "It is broken on purpose." };

async function work(capability: string, how: string): Promise<void> {
  for (;;) {
    const path = `/v1/capabilities/${capability}/pull`;
    const pulled = await call({ method: "POST", path, body: { wait: "10s" } }).catch(() => {});
    const [job] = (pulled?.body.jobs ?? []) as { lease: string }[];
    if (job === undefined) {
      await delay(100);
      continue;
    }
    const settle = (verb: string, body: object): Promise<unknown> =>
      call({ method: "POST", path: `/v1/leases/${job.lease}/${verb}`, body }).catch(() => {});
    if (how === "holds") return;
    if (how === "late") await delay(lateMs);
    if (how === "fails") await settle("fail", { error });
    else if (how === "rejects") await settle("reject", { error });
    else await settle("complete", {});
  }
}

createServer((_, response) => response.writeHead(404).end()).listen(8_090, "127.0.0.1");
process.once("SIGTERM", () => process.exit(0));
for (const argument of process.argv.slice(2)) {
  const [capability = "", how = ""] = argument.split("=");
  void work(capability, how);
}
