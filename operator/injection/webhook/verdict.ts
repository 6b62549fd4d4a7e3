import { injectionPatch, type InjectionSettings, refusalsOf } from "../index.ts";
import type { PodRequest, AdmissionDecision } from "./admission-review.ts";

/**
 * Decides whether a pod that opted in is patched or refused.
 * @param settings Undefined until the installation's settings have been loaded.
 */
export function decideAdmission(
  { pod }: PodRequest,
  settings: InjectionSettings = {},
): AdmissionDecision {
  const refusals = refusalsOf(pod, settings);
  if (refusals.length > 0) return { type: "refused", message: refusals.join(" ") };
  return { type: "allowed", patch: injectionPatch(pod, settings) };
}
