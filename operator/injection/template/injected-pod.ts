/** Injection as the webhook and `spillway inject` perform it. */
import { type AddOperation, type Addition, toPatchOperation } from "./addition.ts";
import { evaluate } from "./evaluate.ts";
import { injection } from "./injection.ts";
import type { Json } from "../json.ts";
import { wantsSidecar } from "./opt-in.ts";
import type { InjectionSettings } from "../settings.ts";

/**
 * Returns a pod or pod template with its sidecar, or unchanged if it opted out.
 * @param pod Has `metadata` and `spec`, and has passed `refusalsOf`.
 */
export function injectedPod(pod: Json, settings: InjectionSettings): Json {
  return wantsSidecar(pod) ? evaluate(injection, { pod, settings }).pod : pod;
}

/** The additions that injection makes to a pod, in order. Empty if the pod has them all. */
export function injectionAdditions(pod: Json, settings: InjectionSettings): readonly Addition[] {
  return wantsSidecar(pod) ? evaluate(injection, { pod, settings }).additions : [];
}

/** The additions as a JSON Patch (RFC 6902). */
export function injectionPatch(pod: Json, settings: InjectionSettings): AddOperation[] {
  return injectionAdditions(pod, settings).map(toPatchOperation);
}
