/**
 * Compares the job store with a naive model that scans a list. One worker is always connected, and
 * adds, credit, settlements, cancellations and clock advances come in any order.
 */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Lease } from "../../../../../proto/gen/spillway/work/v1/work_pb.ts";
import { DemandRig } from "../../../../support/demand-rig.ts";

const durationMs = 5_000;
const maxRuntimeMs = 9_000;
const backoffMs = 300;
const maxAttempts = 3;
const maxJobs = 6;

interface ModelJob {
  readonly sequence: number;
  readonly priority: number;
  readonly deadlineMs: number;
  state: string;
  failed: number;
  acquired: number;
  order: number;
  untilMs: number;
  runtimeMs: number;
  started: boolean;
}

/** The model: everything by scanning. */
class Model {
  readonly jobs: ModelJob[] = [];
  credit = 0;
  #order = 0;
  readonly #passedOver = new Map<number, number>();

  pending(): number {
    return this.jobs.filter(({ state }) => ["ready", "running", "delayed"].includes(state)).length;
  }

  add(fields: { priority: number; delayMs: number; deadlineMs: number }, nowMs: number): void {
    const job: ModelJob = {
      sequence: this.jobs.length + 1,
      priority: fields.priority,
      deadlineMs: nowMs + fields.deadlineMs,
      state: "delayed",
      failed: 0,
      acquired: 0,
      order: 0,
      untilMs: nowMs + fields.delayMs,
      runtimeMs: Infinity,
      started: false,
    };
    this.jobs.push(job);
    this.#wake(job, nowMs);
  }

  /** What time does by itself up to now, one moment after the other. */
  pass(nowMs: number): void {
    for (;;) {
      const next = Math.min(...this.jobs.map((job) => this.#due(job)));
      if (next > nowMs) return;
      const due = this.jobs.filter((job) => this.#due(job) === next);
      for (const job of due) this.#happen(job, next);
      this.grant(next);
    }
  }

  grant(nowMs: number): void {
    while (this.credit > 0) {
      const ready = this.jobs
        .filter(({ state }) => state === "ready")
        .sort((left, right) => right.priority - left.priority || left.order - right.order);
      const due = ready.find(({ priority }) => (this.#passedOver.get(priority) ?? 0) >= 9);
      const best = due ?? ready[0];
      if (best === undefined) return;
      for (const priority of new Set(due ? [] : ready.map((it) => it.priority))) {
        this.#passedOver.set(priority, (this.#passedOver.get(priority) ?? 0) + 1);
      }
      this.#passedOver.delete(best.priority);
      this.credit -= 1;
      best.state = "running";
      best.acquired += 1;
      best.untilMs = nowMs + durationMs;
      best.runtimeMs = Infinity;
      best.started = false;
    }
  }

  fail(job: ModelJob, nowMs: number): void {
    job.failed += 1;
    if (job.failed >= maxAttempts) {
      job.state = "dead";
      return;
    }
    job.state = "delayed";
    job.untilMs = nowMs + backoffMs;
  }

  #due(job: ModelJob): number {
    if (job.state === "ready") return job.deadlineMs;
    if (job.state === "delayed") return Math.min(job.deadlineMs, job.untilMs);
    if (job.state !== "running") return Infinity;
    return Math.min(job.deadlineMs, job.untilMs, job.runtimeMs);
  }

  #happen(job: ModelJob, nowMs: number): void {
    if (job.deadlineMs <= nowMs) job.state = "expired";
    else if (job.state === "delayed") this.#wake(job, nowMs);
    else if (job.started) this.fail(job, nowMs);
    else job.state = "ready";
  }

  #wake(job: ModelJob, nowMs: number): void {
    if (job.untilMs > nowMs) return;
    job.state = "ready";
    if (job.order > 0) return;
    this.#order += 1;
    job.order = this.#order;
  }
}

const step = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("add" as const),
      priority: fc.integer({ min: 3, max: 5 }),
      delayMs: fc.constantFrom(0, 0, 0, 700),
      deadlineMs: fc.constantFrom(Infinity, Infinity, 4_321),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("credit" as const),
      by: fc.integer({ min: 1, max: 3 }),
    }),
  },
  {
    weight: 8,
    arbitrary: fc.record({
      kind: fc.constantFrom("start", "complete", "fail", "reject", "release", "renew", "cancel"),
      which: fc.nat(7),
    }),
  },
  // Odd lengths: two timers of the model never fall on one moment by accident of the numbers.
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("pass" as const),
      ms: fc.constantFrom(1, 113, 997, 5_003, 31_013),
    }),
  },
);

test("the store matches a plain list model after any sequence of operations", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const rig = new DemandRig(
        {
          lease: { durationMs, maxRuntimeMs },
          retry: { maxAttempts, backoff: { initialMs: 600, maxMs: 600, factor: 1 } },
          queue: { maxJobs },
        },
        { random: 0.5 },
      );
      const worker = rig.worker("worker-0");
      const model = new Model();
      for (const action of steps) {
        // Every step at a moment of its own.
        rig.elapse(7);
        model.pass(rig.nowMs);
        switch (action.kind) {
          case "add": {
            const { priority, delayMs, deadlineMs } = action;
            const dead = model.jobs.filter(({ state }) => state === "dead");
            const room = model.pending() + dead.length < maxJobs;
            const reply = rig.tryAdd({
              priority,
              delayMs,
              ...(deadlineMs !== Infinity && { deadlineMs }),
            });
            expect(reply?.kind).toBe(room ? "added" : "refused");
            if (room) model.add({ priority, delayMs, deadlineMs }, rig.nowMs);
            break;
          }
          case "credit":
            worker.credit(action.by);
            model.credit += action.by;
            break;
          case "pass":
            rig.elapse(action.ms);
            model.pass(rig.nowMs);
            break;
          default:
            act(rig, worker, model, action);
        }
        model.grant(rig.nowMs);
        for (const job of model.jobs) {
          const { state, failed, acquired } = rig.job(job.sequence);
          expect({ sequence: job.sequence, state, failed, acquired }).toEqual({
            sequence: job.sequence,
            state: job.state,
            failed: job.failed,
            acquired: job.acquired,
          });
        }
      }
    }),
    { numRuns: 300 },
  );
});

function act(
  rig: DemandRig,
  worker: ReturnType<DemandRig["worker"]>,
  model: Model,
  action: { readonly kind: string; readonly which: number },
): void {
  const job = model.jobs[action.which];
  if (job === undefined) return;
  const live = job.state === "running";
  const lease = leaseOf(worker, job.sequence);
  if (action.kind === "cancel") {
    rig.cancel(job.sequence);
    if (["ready", "running", "delayed"].includes(job.state)) job.state = "cancelled";
    return;
  }
  // Verbs on what is not held are other tests' business.
  if (lease === undefined || !live) return;
  switch (action.kind) {
    case "start":
      worker.started(lease);
      if (!job.started) job.runtimeMs = rig.nowMs + maxRuntimeMs;
      job.started = true;
      return;
    case "renew":
      worker.renew([lease]);
      job.untilMs = rig.nowMs + durationMs;
      return;
    case "complete":
      worker.complete(lease);
      job.state = "done";
      return;
    case "fail":
      worker.fail(lease);
      model.fail(job, rig.nowMs);
      return;
    case "reject":
      worker.reject(lease);
      job.failed += 1;
      job.state = "dead";
      return;
    case "release":
      worker.release(lease);
      if (!job.started) job.acquired -= 1;
      job.state = "ready";
      return;
    default:
      throw new Error(action.kind);
  }
}

function leaseOf(worker: ReturnType<DemandRig["worker"]>, sequence: number): Lease | undefined {
  return worker
    .deliveries()
    .map(({ lease }) => lease)
    .findLast((lease) => lease?.sequence === BigInt(sequence));
}
