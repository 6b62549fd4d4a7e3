/**
 * Adds jobs until SIGTERM, without waiting for earlier adds. All pods share the machine's clock,
 * so they send the same idempotency keys at the same time, and again 20 s later. Each add is a
 * line of JSON (test/support/queue-history.ts).
 */
import { hostname } from "node:os";
import { call } from "./call.ts";

const slotMs = 250;
const pod = hostname();
const pending = new Set<Promise<void>>();

function print(line: object): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function add(prefix: string, slot: number, orderingKey = ""): Promise<void> {
  const ordering = orderingKey === "" ? undefined : { "spillway-ordering-key": orderingKey };
  const key = `${prefix}-${slot}`;
  const atMs = Date.now();
  const response = await call({
    method: "POST",
    path: "/v1/demands/asks/jobs",
    headers: { "idempotency-key": key, ...ordering },
    body: { name: `${key} ${orderingKey}` },
  }).catch(() => undefined);
  const { status = 0, body = { code: "NO_SIDECAR" } } = response ?? {};
  const result = status === 200 || status === 202 ? { id: body.id } : { code: body.code };
  print({
    what: "add",
    pod,
    key,
    atMs,
    notBeforeMs: slot * slotMs,
    tookMs: Date.now() - atMs,
    ...result,
  });
}

function start(task: Promise<void>): void {
  pending.add(task);
  void task.finally(() => pending.delete(task));
}

const addShared = (slot: number) => add("shared", slot, `order-${slot % 5}`);

let lastSlot = 0;
const timer = setInterval(() => {
  const slot = Math.floor(Date.now() / slotMs);
  if (slot === lastSlot) return;
  lastSlot = slot;
  start(addShared(slot));
  if (slot % 4 === 0) start(add(pod, slot));
  if (slot % 4 === 2) start(addShared(slot - 20_000 / slotMs));
}, slotMs / 2);

process.once("SIGTERM", () => {
  clearInterval(timer);
  void Promise.all(pending).then(() => process.stdout.write("", () => process.exit(0)));
});
