/**
 * The operator's side of the control stream: token authentication, the CA and its certificates,
 * versioned configuration, and reports. Start at `ControlPlane`; `control-hub.ts` explains the
 * protocol.
 *
 * This module reaches Kubernetes only through `ports.ts`, which `operator/controller` implements.
 * It makes no decisions about resources.
 */
export { controlLimits } from "./control-limits.ts";
export { CertificateAuthority, controlServerName } from "./certificate-authority.ts";
export type {
  CaComponents,
  CaOptions,
  IssuedLeaf,
  LeafSubject,
  RotationResult,
} from "./certificate-authority.ts";
export { defaultRotationPolicy } from "./ca-state.ts";
export type { RotationPolicy, RotationStep } from "./ca-state.ts";
export type { CertifiedListener } from "./certified-listeners.ts";
export { ControlPlane } from "./control-plane.ts";
export type { ControlPlaneComponents, ControlPlaneOptions } from "./control-plane.ts";
export { ControlError } from "./control-error.ts";
export type { ControlErrorCode } from "./control-error.ts";
export {
  desiredCapability,
  desiredDemand,
  desiredTier,
  retainedCapability,
  retainedDemand,
  retainedTier,
  noDescriptors,
  sharedTier,
} from "./desired-resource.ts";
export type {
  DescriptorSetBytes,
  DesiredCapability,
  DesiredDemand,
  DesiredTier,
  ResolvedResource,
  UnresolvedResource,
} from "./desired-resource.ts";
export {
  type AssignedPod,
  firstByName,
  type NamespaceTrust,
  type PodAssignment,
} from "./pod-assignment.ts";
export { tokenAudience } from "./pod-identity.ts";
export type { PodIdentity } from "./pod-identity.ts";
export type { SecretStore, StoredSecret, TokenReviews, TokenReviewStatus } from "./ports.ts";
export type { SidecarState } from "./sidecar-state.ts";
export type { PreviousStart } from "./sidecar-state.ts";
