/**
 * The admission webhook: an HTTPS server that reviews each pod that opted in, and responds with a
 * patch or a refusal. `operator/injection` decides which. It also passes evictions to a reviewer.
 *
 * Invariant: no request can crash the process, and this module never writes to the cluster.
 */
export {
  type EvictionRequest,
  type PodRequest,
  type AdmissionDecision,
  decideAdmission,
} from "./admission-review.ts";
export { forwardReview } from "./forward-review.ts";
export { webhookMetrics } from "./metrics.ts";
export {
  type EvictionReviewer,
  WebhookError,
  type WebhookErrorCode,
  WebhookServer,
  type WebhookAddress,
  type WebhookServerComponents,
} from "./webhook-server.ts";
