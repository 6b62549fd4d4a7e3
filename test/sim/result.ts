import { Violation } from "./work/observed.ts";
import type { World } from "./world.ts";

/** What one seed of a simulation came to. */
export interface SimResult<Facts = unknown> {
  readonly seed: number;
  readonly events: number;
  /** What the run was like, counted. */
  readonly facts: Facts;
  readonly violation:
    | { readonly checker: string; readonly message: string; readonly history: readonly string[] }
    | undefined;
}

/** What a run has thrown, as its result. */
export function violationOf(error: unknown, world: World): SimResult["violation"] {
  const history = world.history();
  if (error instanceof Violation)
    return { checker: error.checker, message: error.message, history };
  const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return { checker: "no-throw", message, history };
}
