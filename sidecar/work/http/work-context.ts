import type { BudgetContext } from "../../http/program-budget.ts";
import type { Logger } from "../../../runtime/index.ts";
import type { StreamBook } from "../../http/event-stream.ts";
import type { WorkService } from "../work-service.ts";
import type { ResolvedContract } from "../../contract/contract.ts";
import type { Result } from "../../http/refusal.ts";

/** What the routes of work need. */
export interface WorkContext extends BudgetContext {
  /** `work` is another one once the sidecar has its configuration: ask for it at each call. */
  readonly node: { readonly work: WorkService };
  readonly logger: Logger;
}

/** The same for routes that answer with a stream of events. */
export interface StreamingContext extends WorkContext {
  readonly streams: StreamBook;
}

/** Refusals: UNKNOWN_DEMAND, UNKNOWN_CAPABILITY. */
export function contractOf(
  work: Pick<WorkService, "contractOf">,
  owner: "demand" | "capability",
  name: string,
): Result<ResolvedContract> {
  const contract = work.contractOf(owner, name);
  if (contract !== undefined) return { ok: true, value: contract };
  const list = owner === "demand" ? "demands" : "capabilities";
  const detail = `This node has no ${owner} ${name}; GET /v1/${list} lists those it has.`;
  const code = owner === "demand" ? "UNKNOWN_DEMAND" : "UNKNOWN_CAPABILITY";
  return { ok: false, refusal: { code, detail } };
}
