/**
 * Works on `SLOTS` jobs at a time. One slot takes 8 s for each, so that every fault meets a lease.
 * Each lease is a line of JSON (test/support/queue-history.ts).
 */
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

interface Job {
  readonly id: string;
  readonly lease: string;
  readonly scheduledAt?: string;
  readonly request: { readonly name?: string };
}

const heartbeatMs = 250;
let taken = 0;

async function work({ id, lease, request, scheduledAt }: Job, slot: number): Promise<void> {
  const fromMs = Date.now();
  taken += 1;
  const endMs = fromMs + (slot === 0 ? 8_000 : taken % 10 === 0 ? 1_000 : 50);
  let validUntilMs = fromMs;
  // A call that succeeds proves that the lease was still valid when the call began.
  const succeeds = async (verb: string): Promise<boolean> => {
    const atMs = Date.now();
    const { status } = await call({
      method: "POST",
      path: `/v1/leases/${lease}/${verb}`,
      body: {},
    });
    if (status < 300) validUntilMs = atMs;
    return status < 300;
  };
  let isValid = true;
  while (isValid && endMs - Date.now() > heartbeatMs) {
    await delay(heartbeatMs);
    isValid = await succeeds("heartbeat");
  }
  if (isValid) {
    await delay(Math.max(0, endMs - Date.now()));
    await succeeds("complete");
  }
  const [key = "", orderingKey = ""] = (request.name ?? "").split(" ");
  const line = { what: "lease", id, key, orderingKey, fromMs, validUntilMs, isWorked: isValid };
  process.stdout.write(`${JSON.stringify({ ...line, scheduledAt })}\n`);
}

async function pullForEver(slot: number): Promise<never> {
  const pull = { method: "POST", path: "/v1/capabilities/does/pull", body: { wait: "10s" } };
  for (;;) {
    const response = await call(pull).catch(() => undefined);
    const [job] = (response?.body.jobs ?? []) as Job[];
    await (job === undefined ? delay(100) : work(job, slot));
  }
}

process.once("SIGTERM", () => process.exit(0));
await Promise.all(
  Array.from({ length: Number(process.env["SLOTS"]) }, (_, slot) => pullForEver(slot)),
);
