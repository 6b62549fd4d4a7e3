/**
 * Takes jobs one by one and finishes each after `WORK_MS`. After SIGTERM it runs for another
 * `END_MS`, like an application with a slow shutdown. It logs its actions and their times as JSON
 * lines.
 */
import { setTimeout as delay } from "node:timers/promises";
import { call } from "./call.ts";

const capability = process.env["CAPABILITY"] ?? "does";
const workMs = Number(process.env["WORK_MS"] ?? 0);
const endMs = Number(process.env["END_MS"] ?? 0);
let isOver = false;

/** What a line says. */
export interface WorkerLine {
  readonly what: "taken" | "done" | "told to end" | "ended";
  readonly id?: string;
  /** Of the answer. */
  readonly status?: number;
  /** Wall clock, ms. */
  readonly atMs: number;
}

function tell(line: Omit<WorkerLine, "atMs">): void {
  process.stdout.write(`${JSON.stringify({ ...line, atMs: Date.now() })}\n`);
}

process.once("SIGTERM", () => {
  tell({ what: "told to end" });
  setTimeout(() => {
    isOver = true;
    tell({ what: "ended" });
    process.exit(0);
  }, endMs);
});

while (!isOver) {
  const path = `/v1/capabilities/${capability}/pull`;
  const answer = await call({ method: "POST", path, body: { wait: "10s" } }).catch(() => undefined);
  const [job] = (answer?.body.jobs ?? []) as { id: string; lease: string }[];
  if (job === undefined) {
    await delay(100);
    continue;
  }
  const { id, lease } = job;
  if (workMs > 0) tell({ what: "taken", id });
  const beating = setInterval(() => {
    void call({ method: "POST", path: `/v1/leases/${lease}/heartbeat`, body: {} });
  }, 5_000);
  await delay(workMs);
  clearInterval(beating);
  const done = await call({ method: "POST", path: `/v1/leases/${lease}/complete`, body: {} });
  if (workMs > 0) tell({ what: "done", id, status: done.status });
}
