/**
 * The operator's control loops, which `operator-loops.ts` explains, and the Kubernetes adapters
 * that the control stream needs.
 *
 * This module decides nothing about a resource (`operator/reconcile` does) and opens no listener.
 */
export { DiscoveryAgents } from "./discovery-agents.ts";
export { InjectionSettingsCache, type InjectionSettingsComponents } from "./injection-settings.ts";
export { authoritySecret, tokenReviews } from "./kubernetes-ports.ts";
export {
  type MissingSidecarsComponents,
  MissingSidecarsLoop,
  type MissingSidecarsOptions,
} from "./missing-sidecars-loop.ts";
export { OperatorLoops, type OperatorLoopsComponents } from "./operator-loops.ts";
export type { Sidecars, SidecarState } from "./ports.ts";
export { type SidecarPlane, SidecarsOfPlane } from "./sidecars-of-plane.ts";
export { TrustBundle, type TrustPlace } from "./trust-bundle.ts";
export {
  discoveryAgentPlace,
  injectionPlace,
  isTrustPlaced,
  webhookPlace,
} from "./trust-places.ts";
