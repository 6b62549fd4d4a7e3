/** The contract suite's driver for the TypeScript SDK. */
import { once } from "node:events";
import { Capability } from "../../../clients/typescript/work/capability.ts";
import type { WorkContext } from "../../../clients/typescript/work/capability-options.ts";
import { Demand } from "../../../clients/typescript/work/demand.ts";
import type { Outcome } from "../../../clients/typescript/work/outcome.ts";
import type { Ticket } from "../../../clients/typescript/work/ticket.ts";
import { RejectError, RetryableError } from "../../../clients/typescript/work/work-error.ts";
import { sidecarHost } from "../../support/sdk-host.ts";
import type { Driver, DriverSetup, Ending, ItemOptions, Task, TaskStep } from "./driver.ts";

/** Starts a producer and a worker in this process. */
export async function startSdkDriver(setup: DriverSetup): Promise<Driver> {
  const { name, concurrency, report } = setup;
  const [producer, worker] = [sidecarHost(setup.producerSocket), sidecarHost(setup.workerSocket)];
  const children = producer.run(() => new Demand<Task>(name));
  const run = async (task: Task, context: WorkContext): Promise<unknown> => {
    const { ticket, attempt, holds, kind, batchId, traceparent } = context;
    const scheduledAt = context.scheduledAt?.toISOString();
    report({ type: "started", ticket, attempt, holds, kind, batchId, scheduledAt, traceparent });
    const results = [];
    for (const step of task.steps ?? []) results.push(await runStep(step, context, children));
    return work({ ...(task.steps && { result: results }), ...task }, context, report);
  };
  const capability = worker.run(() => new Capability<Task>({ json: name, concurrency }, run));
  const demands = new Map<string, Demand>();
  const tickets = new Map<string, Ticket<unknown>>();
  const open = (json: string): Demand => {
    const demand = producer.run(() => new Demand({ json }));
    demand.handler((_task, _outcome, { ticket = "" }) => report({ type: "outcome", ticket }));
    demand.announce();
    demands.set(json, demand);
    return demand;
  };
  const ticketOf = (id: string): Ticket<unknown> => tickets.get(id) as Ticket<unknown>;
  return {
    async add(demand, task, given) {
      const options = optionsOf(given);
      const ticket = (demands.get(demand) ?? open(demand)).addWorkItem(task, options);
      const id = await ticket.id.catch(() => undefined);
      if (id === undefined) {
        const outcome = await ticket.outcome;
        return { refused: outcome.kind === "system" ? outcome.system.code : outcome.kind };
      }
      tickets.set(id, ticket);
      return { ticket: id };
    },
    outcome: async (id) => endingOf(await ticketOf(id).outcome),
    cancel: async (id) => ticketOf(id).cancel(),
    async admin(...[method, ...given]) {
      const demand = demands.get(name) ?? open(name);
      return Reflect.apply(demand[method], demand, given);
    },
    async close() {
      const objects = [capability, children, ...demands.values()];
      await Promise.all(objects.map((it) => it.close({ graceMs: 0 })));
      await Promise.all([producer.close(), worker.close()]);
    },
  };
}

function optionsOf({ runAt, ...rest }: ItemOptions) {
  return runAt === undefined ? rest : { ...rest, runAt: new Date(runAt) };
}

function runStep(it: TaskStep, job: WorkContext, children: Demand<Task>): Promise<unknown> {
  if ("step" in it) return job.step(it.step, (key) => ({ key, attempt: job.attempt }));
  if ("sleep" in it) return job.sleep(it.sleep, it.durationMs);
  return job.batch(it.batch, children, it.tasks, optionsOf(it.options));
}

async function work(
  { failures = 0, holdKeyMs, reject, hang, result = null }: Task,
  { ticket, attempt, signal }: WorkContext,
  report: DriverSetup["report"],
): Promise<unknown> {
  if (attempt <= failures) throw new RetryableError("NOT_YET", "Try again.");
  if (holdKeyMs) throw new RetryableError("TOO_FAST", "Wait.", { holdKeyMs });
  if (reject) throw new RejectError(reject.code, reject.message, { details: reject.details });
  if (hang) {
    if (!signal.aborted) await once(signal, "abort");
    report({ type: "cancelled", ticket });
    signal.throwIfAborted();
  }
  return result;
}

function endingOf(outcome: Outcome<unknown>): Ending {
  if (outcome.kind === "result") return { result: outcome.result };
  return outcome.kind === "error" ? { error: outcome.error } : { system: outcome.system.code };
}
