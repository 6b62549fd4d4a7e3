/**
 * The one byte budget for all programs of a pod, on all listeners that they call. It counts request
 * bodies while they arrive, and responses and events until the client has read them.
 */
import { ByteBudget } from "../../runtime/byte-budget.ts";
import type { Timers } from "../../runtime/index.ts";
import { memoryLimitBytes } from "../../runtime/memory-limit.ts";
import { apiLimits } from "./limits.ts";

/** What routes with large bodies or responses work with. */
export interface BudgetContext {
  readonly budget: ByteBudget;
  readonly timers: Timers;
}

/** Creates the budget. A small sidecar gives it an eighth of its memory. */
export function createProgramBudget(): ByteBudget {
  return new ByteBudget(Math.min(apiLimits.programBudgetBytes, memoryLimitBytes() / 8));
}
