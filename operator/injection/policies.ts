import type { InjectionWay, Manifest } from "../manifests/index.ts";
import { injectionPolicy, sidecarPolicy } from "./injection-policy.ts";
import { markPolicies } from "./mark-policies.ts";
import type { InjectionScope } from "./injection-scope.ts";
import { paramKeepers } from "./param-keepers.ts";
import { mutatingWebhook } from "./webhook.ts";

/**
 * The admission objects for an injection mode. In the mode `none`, only `spillway inject` adds
 * sidecars. A pod without one is then not refused, even if it has the opt-in label.
 */
export function admissionOf(way: InjectionWay, scope: InjectionScope): Manifest[] {
  return [
    ...markPolicies(scope),
    ...(way === "none" ? [] : sidecarPolicy(scope)),
    ...(way === "policy" ? injectionPolicy(scope) : []),
    ...(way === "webhook" ? [mutatingWebhook(scope)] : []),
    ...paramKeepers(way, scope.operatorNamespace),
  ];
}
