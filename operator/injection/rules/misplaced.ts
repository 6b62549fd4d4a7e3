/** Detects labels and annotations that are on a workload but belong on its pod template. */
import { spillwayKeysInCel, spillwayKeys } from "./found-marks.ts";
import { at, type Json, stringsAt } from "../json.ts";
import type { PodLocation } from "./pod-locations.ts";
import { violationMessages } from "./refusals.ts";
import type { Rule } from "./rules.ts";

const kinds = ["labels", "annotations"] as const;

/**
 * Refuses keys that the workload has and its template lacks, because nothing reads them. A key on
 * both is harmless (tools put labels everywhere), and a key that was there before an update stays
 * allowed.
 */
export function misplacedRule({ path }: PodLocation): Rule {
  const template = path.join(".");
  const cel = kinds.map((kind) => {
    const own = `object.metadata.?${kind}.orValue({})`;
    const before = `(request.operation == 'CREATE' ? false : k in oldObject.metadata.?${kind}.orValue({}))`;
    const isThere = `k in variables.${kind} || ${before}`;
    return spillwayKeysInCel(own, `!(${isThere})`);
  });
  return {
    name: "misplaced",
    cel: cel.join(" + "),
    violations: ({ pod: workload }) => kinds.flatMap((kind) => misplaced(workload, path, kind)),
    message: {
      problem: "{} stands on the workload itself, where nothing reads it",
      remedy: `Write it under ${template}.metadata.`,
    },
  };
}

/** One message for misplaced keys on a workload. Empty for a bare pod. */
export function misplacedIn(workload: Json, location: PodLocation): string[] {
  if (location.path.length === 0) return [];
  return violationMessages([misplacedRule(location)], { pod: workload, settings: {} });
}

function misplaced(workload: Json, path: PodLocation["path"], kind: (typeof kinds)[number]) {
  const onTemplate = stringsAt(at(workload, path), ["metadata", kind]);
  return spillwayKeys(workload, kind).filter((name) => !onTemplate.has(name));
}
