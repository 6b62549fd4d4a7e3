/** The driver of the TypeScript SDK. */
import {
  Capability,
  Demand,
  JobError,
  RejectError,
  RetryableError,
  StepError,
  type WorkContext,
  WorkerError,
} from "../../../clients/typescript/index.ts";
import type { Program } from "../../../clients/typescript/program.ts";
import type { Driver, DriverSetup, Ending, FunctionStep, Task } from "./driver.ts";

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
    const response = await Reflect.get(demand, method).apply(demand, args);
    return method === "add" || method === "addInTransaction" ? response.id : response;
  };

  async close(): Promise<void> {
    await Promise.all([this.#capability, this.#demand].map((it) => it.close({ graceMs: 0 })));
  }

  async #work(task: Task, job: WorkContext): Promise<unknown> {
    const { id, attempt, holds, kind, batchId, traceparent } = job;
    const seen = { id, name: task.name, attempt, holds, kind, batchId, traceparent };
    this.#report({ type: "started", ...seen, scheduledAt: job.scheduledAt?.toISOString() });
    if (task.hang) await this.#hang(job);
    const results = [];
    for (const it of task.steps ?? []) {
      if ("step" in it) results.push(await this.#step(it, job));
      else if ("sleep" in it) results.push(await job.sleep(it.sleep, it.durationMs));
      else results.push(await job.batch(it.batch, this.#demand, it.tasks, it.options));
    }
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

  async #step(step: FunctionStep, job: WorkContext): Promise<unknown> {
    try {
      return await job.step(step.step, (key) => {
        this.#report({ type: "step", id: job.id, name: step.step });
        failAsTold(step, job.attempt);
        return { key, attempt: job.attempt };
      });
    } catch (error) {
      if (step.isCaught && error instanceof StepError) return { caught: error.code };
      throw error;
    }
  }
}

function failAsTold(task: Task, attempt: number): void {
  const { failures = 0, retryMs: delayMs, holdKeyMs, throws, reject } = task;
  if (attempt <= failures) throw new RetryableError("NOT_YET", "Try again.", { delayMs });
  if (holdKeyMs) throw new RetryableError("TOO_FAST", "Wait.", { holdKeyMs });
  if (throws) throw new Error(throws);
  if (reject) throw new RejectError(reject.code, reject.message, { details: reject.details });
}

function endingOf(error: unknown): Ending {
  if (!(error instanceof JobError)) throw error;
  if (!(error instanceof WorkerError)) return { system: error.code };
  const { code, message, retryable, details } = error;
  return { error: { code, message, retryable, details } };
}
