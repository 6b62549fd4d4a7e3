/**
 * The commands that query sidecars: status, send, explain, redrive and sessions. They work the same
 * for a folder and for a cluster.
 *
 * Invariant: this module opens no connection. It gets each sidecar as a `SidecarEndpoint`. Imported
 * by `cli/up`, `cli/cluster` and `cli`.
 */
export { type EndAnswer, endSessions } from "./end-sessions.ts";
export { type ExplainAnswer, explainItem } from "./explain-item.ts";
export { type ExplainedSession, explainSession } from "./explain-session.ts";
export { InspectError, type InspectErrorCode } from "./inspect-error.ts";
export { listSessions, type SessionsAnswer, type SessionsRequest } from "./list-sessions.ts";
export { type Answer, bodyOf, type Call, maxAnswerBytes, type Place, withNames } from "./place.ts";
export {
  type Problem,
  problem,
  problemCodes,
  type ProblemCode,
  sentence,
  type ToldProblems,
  toldProblems,
} from "./problem.ts";
export {
  maxRedrive,
  type RedriveAnswer,
  redriveItems,
  type RedriveRequest,
} from "./redrive-items.ts";
export {
  maxWaitSeconds,
  refuseBadJson,
  type SendAnswer,
  sendItem,
  type SendRequest,
} from "./send-item.ts";
export { askSidecar, type SidecarReport } from "./sidecar-report.ts";
export { askVersion, type SidecarVersion } from "./sidecar-version.ts";
export { type StatusSections, statusText } from "./status-text.ts";
export type { TierStatus } from "./tier-status.ts";
export {
  type CapabilityStatus,
  type DemandCounts,
  type DemandStatus,
  type ObservedSidecar,
  workStatus,
  type WorkStatus,
} from "./work-status.ts";
