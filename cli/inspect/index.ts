/**
 * The commands that query sidecars: status, send, explain, redrive and sessions. They work the same
 * for a folder and for a cluster.
 *
 * Invariant: this module opens no connection. It gets each sidecar as a `SidecarEndpoint`. Imported
 * by `cli/up`, `cli/cluster` and `cli`.
 */
export { jobStates } from "../../sidecar/work/core/job.ts";
export { type EndResult, endSessions } from "./sessions/end-sessions.ts";
export { type ExplainResult, explainJob } from "./explain-job.ts";
export { type ExplainedSession, explainSession } from "./sessions/explain-session.ts";
export { type ExplainedProgress, lookAtBatch } from "./explain-steps.ts";
export { InspectError, type InspectErrorCode } from "./inspect-error.ts";
export {
  listSessions,
  type SessionsResult,
  type SessionsRequest,
} from "./sessions/list-sessions.ts";
export { fetchIndexes, searchSessions } from "./sessions/search-sessions.ts";
export {
  type OpsResult,
  type OpsRequest,
  type SidecarEndpoint,
  withNames,
} from "./sidecar-endpoint.ts";
export { OpsClient, parseBody } from "./ops-client.ts";
export { type OpsEndpoint, opsEndpoint } from "./ops-endpoint.ts";
export { fetchReliefProblems } from "./relief-problems.ts";
export {
  type Problem,
  problem,
  codeOfLoss,
  problemCodes,
  type ProblemCode,
  sentence,
  type ProblemLists,
  toProblemLists,
} from "./problem.ts";
export {
  type ActivityQuery,
  fetchActivity,
  type Fetched,
  fetchJob,
  fetchJobs,
  fetchPayloads,
} from "./queue-reports.ts";
export {
  type BulkFilter,
  type BulkOutcome,
  type BulkRequest,
  changeJobs,
  countJobs,
  readBatch,
  readTenant,
  readTenants,
  redriveJob,
  setPaused,
  setTenantPaused,
  type TenantStatus,
} from "./demand-admin.ts";
export {
  maxWaitSeconds,
  assertValidJson,
  type SendResult,
  sendJob,
  type SendRequest,
} from "./send-job.ts";
export { queueOf } from "./replication-status.ts";
export {
  fetchDemands,
  fetchReport,
  fetchReportWithTenants,
  type SidecarReport,
} from "./sidecar-report.ts";
export { fetchVersion, type SidecarVersion } from "./sidecar-version.ts";
export { parseCheckpoint, type SavedProgress, type SavedStep } from "./steps.ts";
export {
  type StatusSections,
  formatSchedule,
  formatSection,
  formatStatus,
  formatTenant,
  oneLine,
} from "./status-text.ts";
export { sumTier, type TierStatus } from "./tier-status.ts";
export {
  type CapabilityStatus,
  type DemandCounts,
  type DemandSummary,
  type ObservedSidecar,
  workStatus,
  type WorkStatus,
} from "./work-status.ts";
