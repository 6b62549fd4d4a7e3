/**
 * The operator's control loops, which `operator-loops.ts` explains, and the Kubernetes adapters
 * that the control stream needs.
 *
 * This module decides nothing about a resource (`operator/reconcile` does) and opens no listener.
 */
export { DiscoveryAgents } from "./loops/discovery-agents.ts";
export { InjectionSettingsCache, type InjectionSettingsComponents } from "./injection-settings.ts";
export { caSecret, tokenReviews } from "./kubernetes-ports.ts";
export {
  type MissingSidecarsComponents,
  MissingSidecarsLoop,
  type MissingSidecarsOptions,
} from "./loops/missing-sidecars-loop.ts";
export { ReplicaSetLoop } from "./loops/replica-set-loop.ts";
export { OperatorLoops, type OperatorLoopsComponents } from "./operator-loops.ts";
export type { Sidecars, SidecarState } from "./ports.ts";
export { type SidecarPlane, ControlPlaneSidecars } from "./control-plane-sidecars.ts";
export { TrustBundle, type TrustTarget } from "./trust/trust-bundle.ts";
export {
  discoveryAgentTarget,
  evictionTarget,
  injectionTarget,
  isTrustPublished,
  webhookTarget,
} from "./trust/trust-targets.ts";
