/**
 * The operator's side of the control stream: token authentication, the CA and its certificates,
 * versioned configuration, and reports. Start at `ControlPlane`; `control-hub.ts` explains the
 * protocol.
 *
 * This module reaches Kubernetes only through `ports.ts`, which `operator/controller` implements.
 * It makes no decisions about resources.
 */
export { controlLimits } from "./control-limits.ts";
export { CertificateAuthority, controlServerName } from "./identity/certificate-authority.ts";
export type {
  CaComponents,
  CaOptions,
  IssuedLeaf,
  LeafSubject,
  RotationResult,
} from "./identity/certificate-authority.ts";
export { defaultRotationPolicy } from "./identity/ca-state.ts";
export type { RotationPolicy, RotationStep } from "./identity/ca-state.ts";
export type { CertifiedListener } from "./identity/certified-listeners.ts";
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
} from "./config/desired-resource.ts";
export { standbyDemand } from "./config/standby-demand.ts";
export type {
  DescriptorSetBytes,
  DesiredCapability,
  DesiredDemand,
  DesiredTier,
  ResolvedResource,
  UnresolvedResource,
} from "./config/desired-resource.ts";
export {
  type AssignedPod,
  firstByName,
  type NamespaceTrust,
  type PodAssignment,
} from "./config/pod-assignment.ts";
export { tokenAudience } from "./identity/pod-identity.ts";
export type { PodIdentity } from "./identity/pod-identity.ts";
export type { SecretStore, StoredSecret, TokenReviews, TokenReviewStatus } from "./ports.ts";
export type { SidecarState } from "./hub/sidecar-state.ts";
export type { PreviousStart } from "./hub/sidecar-state.ts";
export type { Hold } from "./config/config-part.ts";
