/** Finds the `sqs` contracts that select a program. */
import { type Capability, type Demand, selects, sqsQueueOf } from "../../../resources/index.ts";
import type { Problem } from "../local-error.ts";
import type { LocatedApp } from "./apps-file.ts";
import { fieldProblem } from "./located-document.ts";
import type { Located } from "./manifests.ts";

interface Work {
  readonly demands: readonly Located<Demand>[];
  readonly capabilities: readonly Located<Capability>[];
}

type Program = Pick<LocatedApp["app"], "name" | "labels">;

function sqsResourcesOf({ demands, capabilities }: Work, { labels }: Program) {
  return [...demands, ...capabilities].filter(
    ({ resource: { spec } }) =>
      sqsQueueOf(spec.contract) !== undefined && selects(spec.selector, labels),
  );
}

export function usesSqs(manifests: Work, program: Program): boolean {
  return sqsResourcesOf(manifests, program).length > 0;
}

/** A request names only the queue, so a program can have one Demand and one Capability for it. */
export function sqsProblems(manifests: Work, program: Program): Problem[] {
  const groups = Map.groupBy(
    sqsResourcesOf(manifests, program),
    ({ resource }) => `${resource.kind} ${sqsQueueOf(resource.spec.contract)}`,
  );
  return [...groups.values()].flatMap(([first, ...others]) => {
    const problem = `names a queue that ${program.name} already has from ${first?.resource.metadata.name}`;
    const parts = { problem, remedy: "Write another name, or select other programs." };
    return others.map(({ document }) => fieldProblem(document, ["spec", "contract", "sqs"], parts));
  });
}
