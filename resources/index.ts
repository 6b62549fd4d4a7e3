/**
 * The schemas of Demand, Capability, SessionTier and apps.yaml. They are the single source of
 * validation, types, defaults, CRDs and the resource reference. An invalid document is refused with
 * messages that name the field, the value, the limit and the remedy.
 *
 * Invariants: the module is PURE and reads no files, YAML or descriptors. Every schema is
 * structural: it has no unions, every list, map and string has a limit, and every field has a
 * description.
 */
export { sqsQueueOf } from "./demand/sqs.ts";
export { defaultRedisPort, redisVariables } from "./tier/redis.ts";
export { apiGroup, apiVersion, resourceNamePattern } from "./schema/resource.ts";
export { maxReplicasPerFolder } from "./apps.ts";
export type { App, Restart } from "./apps.ts";
export type { Capability } from "./demand/capability.ts";
export type { Contract, ProtobufContract } from "./demand/contract.ts";
export { maxDescriptorSetBytes } from "./demand/contract.ts";
export type { CapabilityStatus } from "./demand/capability-status.ts";
export { conditionReasons, conditionTypes } from "./conditions.ts";
export type { ConditionReason, ConditionType } from "./conditions.ts";
export { type Demand, hasStandbys } from "./demand/demand.ts";
export type { PostgresFiles } from "./demand/postgres-queue.ts";
export { type DemandStatus, readStoredTerm, type StoredTerm } from "./demand/demand-status.ts";
export { check, schemas } from "./check.ts";
export type { Checked } from "./check.ts";
export { customResourceDefinition, definedKinds, resourcePlurals } from "./crd.ts";
export type { CustomResourceDefinition, DefinedKind } from "./crd.ts";
export { durationMs } from "./schema/duration.ts";
export { cpuFormat, millicores, quantityFormat } from "./schema/quantity.ts";
export {
  reliefCpuRequest,
  type ReliefPodOptions,
  systemPriorityPrefix,
} from "./tier/relief-pods.ts";
export { namespaceQuotaPercent } from "./namespace-quota.ts";
export { quantityBytes } from "./settings/index.ts";
export { sidecarResource } from "./sidecar-resource.ts";
export type { RuleMessage } from "./schema/rule.ts";
export { formatFieldPath, formatRefusal } from "./refusal.ts";
export type { FieldRefusal } from "./refusal.ts";
export type { FieldPath } from "./schema/schema-document.ts";
export {
  isLossShown,
  formatJobLoss,
  lossShownMs,
  maxLosses,
  formatSessionLoss,
} from "./losses.ts";
export type { JobLoss, SessionLoss } from "./losses.ts";
export { nearestName } from "./schema/nearest-name.ts";
export type { NodeFile } from "./node-file.ts";
export { formatSelector, selects } from "./schema/selector.ts";
export type { Selector } from "./schema/selector.ts";
export type { SessionTier } from "./tier/session-tier.ts";
export {
  formatWriteLoss,
  evictionClause,
  overloadClause,
  type SessionTierStatus,
} from "./tier/session-tier-status.ts";
export { matchesExpression } from "./schema/string-format.ts";
export { maxSum } from "./status.ts";
export type { Condition } from "./status.ts";
export { storedKinds } from "./stored.ts";
export type {
  ReadStored,
  Stored,
  StoredCapability,
  StoredDemand,
  StoredKind,
  StoredMetadata,
  StoredSessionTier,
} from "./stored.ts";
export { impliedSharing } from "./tier/per-pod.ts";
