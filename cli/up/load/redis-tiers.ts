/** Selects the SessionTier that a program's Redis listener serves. */
import { selects, type SessionTier } from "../../../resources/index.ts";
import type { LocatedApp } from "./apps-file.ts";
import type { Problem } from "../local-error.ts";
import { fieldProblem } from "./located-document.ts";
import type { Located } from "./manifests.ts";

interface Tiers {
  readonly tiers: readonly Located<SessionTier>[];
}

/** The tiers with `redis` that select a program. A valid folder has at most one. */
export function redisTiersOf(
  { tiers }: Tiers,
  labels: Readonly<Record<string, string>>,
): Located<SessionTier>[] {
  return tiers.filter(
    ({ resource: { spec } }) => spec.redis !== undefined && selects(spec.front.selector, labels),
  );
}

/** No Redis command names a tier, so a sidecar can serve only one. */
export function redisProblems(
  manifests: Tiers,
  app: Pick<LocatedApp["app"], "name" | "labels">,
): Problem[] {
  const [first, ...others] = redisTiersOf(manifests, app.labels);
  const problem = `is a second Redis listener for ${app.name}, beside that of ${first?.resource.metadata.name ?? ""}`;
  const remedy = "Remove it, or select other programs.";
  return others.map(({ document }) =>
    fieldProblem(document, ["spec", "redis"], { problem, remedy }),
  );
}
