import type { BudgetContext } from "../../../http/server/program-budget.ts";
import type { Logger } from "../../../../runtime/index.ts";
import type { StreamRegistry } from "../../../http/server/event-stream.ts";
import type { WorkService } from "../../service/work-service.ts";
import type { ResolvedContract } from "../../../contract/contract.ts";
import { refusal, type Result } from "../../../refusals/refusal.ts";

/** The dependencies of the work routes. */
export interface WorkContext extends BudgetContext {
  /** `work` is replaced once the sidecar has its configuration, so read it on each call. */
  readonly node: { readonly work: WorkService };
  readonly logger: Logger;
}

/** The dependencies of the routes that respond with an event stream. */
export interface StreamingContext extends WorkContext {
  readonly streams: StreamRegistry;
}

/** Refusals: UNKNOWN_DEMAND, UNKNOWN_CAPABILITY. */
export function contractOf(
  work: Pick<WorkService, "contractOf" | "demand" | "capability">,
  owner: "demand" | "capability",
  name: string,
): Result<ResolvedContract> {
  const contract = work.contractOf(owner, name);
  if (contract !== undefined) return { ok: true, value: contract };
  // The node words the refusal, so that it is the same for every call.
  const found = work[owner](name);
  return found.ok ? refusal("INTERNAL", `The ${owner} ${name} has no contract.`) : found;
}
