/** Responds to the `call` commands of one `Produce` stream. work.proto describes them. */
import { setMaxListeners } from "node:events";
import type {
  BatchCall,
  Call,
  Called,
  JobStatus,
  Outcome,
} from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { refusalMessage, unexpectedCommand } from "../../../http/grpc/opening-handler.ts";
import { apiLimits } from "../../../http/limits.ts";
import { type Refusal, refusal, type Result } from "../../../refusals/refusal.ts";
import { batchesBytes } from "../../core/job-batches.ts";
import { foreignJobId, refused } from "../../core/refusal.ts";
import { parseJobId } from "../../core/job-id.ts";
import { pageBytes } from "../../queue/job-validation.ts";
import type { CallResult } from "../../service/calls.ts";
import { cursorAfter, listedBytes } from "../../service/job-pages.ts";
import type { JobInfo, JobPage, WorkService } from "../../service/work-service.ts";
import type { ProgramContract } from "./program-contract.ts";

interface Response {
  readonly kind: Called["kind"];
  /** The size of its payloads. */
  readonly sizeBytes?: number;
}

export class ProducerCalls {
  readonly #work: WorkService;
  readonly #demand: string;
  readonly #contract: ProgramContract;
  readonly #closed = new AbortController();
  /** The size of the pages that have no response yet. */
  #pageBytes = 0;

  constructor(work: WorkService, demand: string, contract: ProgramContract) {
    this.#work = work;
    this.#demand = demand;
    this.#contract = contract;
    setMaxListeners(apiLimits.pendingCalls, this.#closed.signal);
  }

  /** The program has gone. */
  close(): void {
    this.#closed.abort();
  }

  async respond(call: Call["kind"]): Promise<Response> {
    if (call.case === undefined) return refusalResponse(unexpectedCommand);
    const result = await (call.case === "batch"
      ? this.#batch(call.value)
      : this.#work.call({ ...call, demand: this.#demand, signal: this.#closed.signal }));
    if (!result.ok) return refusalResponse(result.refusal);
    if (result.case === "page") return this.#pageResponse(result.value);
    if (result.case !== "job") return { kind: result };
    const { request, batches } = result.value;
    return {
      kind: { case: "job", value: this.#statusOf(result.value) },
      sizeBytes: outcomeBytes(result) + (request?.length ?? 0) + batchesBytes(batches),
    };
  }

  /** The program would decode the result of another Demand with the wrong contract. */
  refuseForeign(id: string): Result<never> | undefined {
    const demand = this.#demand;
    if ((parseJobId(id)?.demand ?? demand) === demand) return undefined;
    return refused(foreignJobId(demand));
  }

  async #batch(call: BatchCall): Promise<CallResult<"batch">> {
    const { jobs = [] } = call.page ?? {};
    const sizeBytes = pageBytes(jobs);
    if (sizeBytes > 0 && this.#pageBytes >= apiLimits.windowBytes) return tooManyPages;
    const contract = this.#contract.current();
    if (!contract.ok) return contract;
    for (const [index, add] of jobs.entries()) {
      const request = this.#contract.accept(contract.value, add.request);
      if (!request.ok) {
        const { code, detail } = request.refusal;
        return refusal(code, `Job ${index} of the page: ${detail}`);
      }
      add.request = request.value;
    }
    this.#pageBytes += sizeBytes;
    const result = await this.#work.call({ demand: this.#demand, case: "batch", value: call });
    this.#pageBytes -= sizeBytes;
    return result;
  }

  #pageResponse({ jobs, more }: JobPage): Response {
    const last = more ? jobs.at(-1) : undefined;
    const value = {
      $typeName: "spillway.app.v1.JobPage",
      jobs: jobs.map((it) => this.#statusOf(it)),
      next: last && cursorAfter(last),
    } as const;
    const sizeBytes = jobs.reduce((sum, it) => sum + listedBytes(it) + listedJobBytes, 0);
    return { kind: { case: "page", value }, sizeBytes };
  }

  #statusOf(job: JobInfo): JobStatus {
    const { id, state, kind, batch, request, failure, progress, outcome } = job;
    const { nowMs, nowEpochMs } = this.#work.clocks();
    return {
      $typeName: "spillway.app.v1.JobStatus",
      id,
      state,
      kind,
      batch,
      request,
      tenant: job.tenant,
      schedule: job.schedule,
      attempts: job.acquired,
      failedAttempts: job.failed,
      progress: progress?.text,
      outcome: outcome && outcomeOf(0n, id, { ok: true, value: job }),
      batches: (job.batches ?? []).map((it) => ({
        $typeName: "spillway.app.v1.JobBatch",
        ...it,
      })),
      createdEpochMs: job.createdEpochMs ?? Math.round(nowEpochMs - (nowMs - job.createdAtMs)),
      failure: failure && { $typeName: "spillway.app.v1.Refusal", ...failure, retryAfterMs: 0 },
    };
  }
}

/** An upper bound on a job's other fields in a list. */
const listedJobBytes = 2_048;

const tooManyPages = {
  ok: false,
  refusal: {
    code: "TOO_MANY_WAITERS",
    detail: `Pages of more than ${apiLimits.windowBytes} bytes wait for the queue. Try again later.`,
    retryAfterMs: 100,
  },
} as const;

function refusalResponse(reason: Refusal): Response {
  return { kind: { case: "refusal", value: refusalMessage(reason) } };
}

export function outcomeOf(number: bigint, id: string, found: Result<JobInfo>): Outcome {
  const job = found.ok ? found.value : undefined;
  return {
    $typeName: "spillway.app.v1.Outcome",
    number,
    id,
    run: job?.outcome?.run ?? 1,
    worker: job?.worker ?? "",
    kind: kindOf(found),
  };
}

export function outcomeBytes(found: Result<JobInfo>): number {
  const outcome = found.ok ? found.value.outcome : undefined;
  if (outcome?.kind === "result") return outcome.result.length;
  return outcome?.kind === "error" ? 3 * (outcome.error.message + outcome.error.details).length : 0;
}

function kindOf(found: Result<JobInfo>): Outcome["kind"] {
  if (!found.ok) return { case: "system", value: refusalMessage(found.refusal) };
  const { outcome } = found.value;
  if (outcome === undefined) return { case: undefined };
  if (outcome.kind === "result") return { case: "result", value: outcome.result };
  return outcome.kind === "error"
    ? { case: "error", value: { $typeName: "spillway.app.v1.ApplicationError", ...outcome.error } }
    : {
        case: "system",
        value: { $typeName: "spillway.app.v1.Refusal", ...outcome.system, retryAfterMs: 0 },
      };
}
