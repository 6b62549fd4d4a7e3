/** Completes the jobs of the Capability of its argument, a hundred at a time. */
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

const path = `/v1/capabilities/${process.argv[2] ?? ""}/pull`;

process.once("SIGTERM", () => process.exit(0));
for (let leases: { readonly lease: string }[] = []; ;) {
  const settle = leases.map(({ lease }) => ({ lease, complete: {} }));
  const body = { max: 100, wait: "10s", ...(settle.length > 0 && { settle }) };
  const pulled = await call({ method: "POST", path, body }).catch(() => undefined);
  leases = pulled?.body.jobs ?? [];
  if (leases.length === 0) await delay(100);
}
