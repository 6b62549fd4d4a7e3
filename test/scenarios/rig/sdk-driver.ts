/** The driver of the TypeScript SDK. */
import {
  Capability,
  Demand,
  JobError,
  RejectError,
  RetryableError,
  type WorkContext,
  WorkerError,
} from "../../../clients/typescript/index.ts";
import type { Program } from "../../../clients/typescript/program.ts";
import type { Driver, DriverSetup, Ending, FunctionStep, Task, TaskStep } from "./driver.ts";

/** It counts by Demand, job and step, and outlives the restart of a driver. */
const stepRuns = new Map<string, number>();

export class SdkDriver implements Driver {
  readonly #report: DriverSetup["report"];
  readonly #demand: Demand<Task>;
  readonly #newCapability: (onlyKind?: string) => Capability<Task>;
  #capability: Capability<Task>;
  readonly #hanging = new Map<string, () => void>();

  constructor(setup: DriverSetup, producer: Program, worker: Program) {
    const { name: json, concurrency, hasHandler, report } = setup;
    const work = (task: Task, job: WorkContext) => this.#work(task, job);
    this.#report = report;
    this.#demand = producer.run(() => new Demand<Task>(json));
    this.#newCapability = (kind) =>
      worker.run(() => new Capability<Task>({ json, concurrency }, kind ? { [kind]: work } : work));
    this.#capability = this.#newCapability();
    if (hasHandler) {
      this.#demand.handler((_task, _outcome, { id = "" }) => report({ type: "outcome", id }));
    }
  }

  readonly call: Driver["call"] = async (method, ...args) => {
    const demand = this.#demand;
    if (method === "finish") return this.#hanging.get(args[0])?.();
    if (method === "deploy") {
      await this.#capability.close();
      this.#capability = this.#newCapability(args[0]);
      return undefined;
    }
    if (method === "result") return demand.result(args[0]).then((result) => ({ result }), endingOf);
    if (method === "tenant") {
      const [name, own, ...rest] = args;
      return Reflect.get(demand.tenant(name), own)(...rest);
    }
    const response = await Reflect.get(demand, method).apply(demand, args);
    return method === "add" || method === "addInTransaction" ? response.id : response;
  };

  async close(): Promise<void> {
    await Promise.all([this.#capability, this.#demand].map((it) => it.close({ graceMs: 0 })));
  }

  async #work(task: Task, job: WorkContext): Promise<unknown> {
    const { id, attempt, pauses, kind, tenant, batchId, traceparent } = job;
    const seen = { id, name: task.name, attempt, pauses, kind, tenant, batchId, traceparent };
    this.#report({ type: "started", ...seen, scheduledAt: job.scheduledAt?.toISOString() });
    if (task.realCost !== undefined) job.setCost(task.realCost);
    if (task.hang) await this.#hang(job);
    const results = await this.#calls(task.steps ?? [], job);
    if (task.snoozeMs) await job.snooze(task.snoozeMs);
    const { pauseDemandMs } = task;
    if (pauseDemandMs && !pauses) throw new RetryableError("TOO_FAST", "Wait.", { pauseDemandMs });
    failAsTold(task, attempt);
    return task.result ?? (task.steps ? results : null);
  }

  async #hang({ id, signal }: WorkContext): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#hanging.set(id, resolve);
      signal.addEventListener("abort", () => resolve());
      if (signal.aborted) resolve();
    });
    if (signal.aborted) this.#report({ type: "cancelled", id });
    signal.throwIfAborted();
  }

  async #calls(calls: readonly TaskStep[], job: WorkContext): Promise<unknown[]> {
    const results = [];
    for (const it of calls) results.push(await this.#call(it, job));
    return results;
  }

  async #call(it: TaskStep, job: WorkContext): Promise<unknown> {
    if ("step" in it) return this.#step(it, job);
    if ("sleep" in it) return job.sleep(it.sleep, it.durationMs);
    if ("batch" in it) return job.batch(it.batch, this.#demand, it.tasks, it.options);
    if ("all" in it) {
      const branches = it.all.map((branch) => this.#calls(branch, job));
      await Promise.allSettled(branches);
      return Promise.all(branches);
    }
    try {
      return await this.#calls(it.try, job);
    } catch (error) {
      await this.#calls(it.catch, job);
      if (it.rethrows) throw error;
      return { caught: (error as { code: string }).code };
    }
  }

  #step(step: FunctionStep, job: WorkContext): Promise<unknown> {
    const { step: name, maxAttempts } = step;
    const work = async (key: string) => {
      const counter = [this.#demand.name, job.id, name].join();
      const runs = (stepRuns.get(counter) ?? 0) + 1;
      stepRuns.set(counter, runs);
      this.#report({ type: "step", id: job.id, name });
      if (step.hang) await this.#hang(job);
      await this.#calls(step.steps ?? [], job);
      failAsTold(runs <= (step.pauses ?? 0) ? { pauseTenantMs: 1 } : step, runs);
      return { key, attempt: job.attempt };
    };
    return job.step(name, work, { maxAttempts });
  }
}

function failAsTold(task: Task, attempt: number): void {
  const { failures = 0, retryMs: delayMs, pauseTenantMs, throws, reject } = task;
  if (attempt <= failures) throw new RetryableError("NOT_YET", "Try again.", { delayMs });
  if (pauseTenantMs) throw new RetryableError("TOO_FAST", "Wait.", { pauseTenantMs, delayMs });
  if (throws) throw new Error(throws);
  if (reject) throw new RejectError(reject.code, reject.message, { details: reject.details });
}

function endingOf(error: unknown): Ending {
  if (!(error instanceof JobError)) throw error;
  if (!(error instanceof WorkerError)) return { system: error.code };
  const { code, message, retryable, details } = error;
  return { error: { code, message, retryable, details } };
}
