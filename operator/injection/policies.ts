import type { InjectionMode, Manifest } from "../manifests/index.ts";
import { injectionPolicy, sidecarPolicy } from "./injection-policy.ts";
import { metadataPolicies } from "./metadata-policies.ts";
import type { InjectionScope } from "./injection-scope.ts";
import { paramKeepers } from "./param-keepers.ts";
import { mutatingWebhook } from "./webhook.ts";

/**
 * The admission objects for an injection mode. In the mode `none`, only `spillway inject` adds
 * sidecars. A pod without one is then not refused, even if it has the opt-in label.
 */
export function admissionManifests(mode: InjectionMode, scope: InjectionScope): Manifest[] {
  return [
    ...metadataPolicies(scope),
    ...(mode === "none" ? [] : sidecarPolicy(scope)),
    ...(mode === "policy" ? injectionPolicy(scope) : []),
    ...(mode === "webhook" ? [mutatingWebhook(scope)] : []),
    ...paramKeepers(mode, scope.operatorNamespace),
  ];
}
