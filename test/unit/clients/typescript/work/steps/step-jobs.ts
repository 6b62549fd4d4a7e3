/** Runs one job with steps in the TypeScript client. */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  Capability,
  RetryableError,
  type WorkContext,
  type WorkerOptions,
} from "../../../../../../clients/typescript/index.ts";
import { type FakeCapabilityEndpoint, FakeHost } from "../fake-work-backend.ts";
import { testApp } from "../test-app.ts";

export type Job = (job: WorkContext) => unknown;

/** Adds one job to the real engine, and runs what is due. */
export async function start(
  work: Job,
  options: WorkerOptions<unknown, unknown> = {},
  maxAttempts = 3,
) {
  const app = await testApp({ allowErrors: true });
  const jobs = app.demand("jobs");
  const deliveries: number[] = [];
  app.worker("jobs", (_request, job) => (deliveries.push(app.elapsedMs()), work(job)), options);
  const { id } = await jobs.add(null, { maxAttempts });
  await app.environment.runDue();
  return { ...app, jobs, id, deliveries, status: () => jobs.lookup(id) };
}

/** Delivers one job through a stream whose responses the test sends. */
export async function deliver(
  work: Job,
  checkpoint?: string,
  options: WorkerOptions<unknown, unknown> = {},
) {
  const host = new FakeHost();
  const capability = host.run(() => new Capability("jobs", (_request, job) => work(job), options));
  const link = host.capabilityEndpoints[0] as FakeCapabilityEndpoint;
  const fields = checkpoint === undefined ? {} : { checkpoint: Buffer.from(checkpoint) };
  const delivery = await link.deliver(Buffer.from("null"), fields);
  const quiet = () => turns(5);
  await quiet();
  const confirm = (refusal?: { code: string; retryAfterMs?: number }) => {
    link.send({ case: "saved", value: { delivery, refusal } });
    return quiet();
  };
  /** Durations are left out, because they are real ones. */
  const saves = () =>
    link.saves.map((it) =>
      JSON.parse(String(Buffer.from(it.checkpoint)), (key, value) =>
        key === "durationMs" ? undefined : value,
      ),
    );
  return { host, capability, link, delivery, quiet, confirm, saves };
}

export const later = () => new RetryableError("NOT_YET", "Try again.", { delayMs: 1_000 });

/** Waits for this many turns of the event loop. */
export async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await nextTurn();
}
