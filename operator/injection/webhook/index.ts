/**
 * Injection for API servers without MutatingAdmissionPolicy: an HTTPS server that reviews each pod
 * that opted in, and responds with a patch or a refusal. `operator/injection` decides which.
 *
 * Invariant: no request can crash the process, and this module never writes to the cluster.
 */
export type { PodRequest, AdmissionDecision } from "./admission-review.ts";
export { webhookMetrics } from "./metrics.ts";
export { decideAdmission } from "./verdict.ts";
export { WebhookError } from "./webhook-error.ts";
export type { WebhookErrorCode } from "./webhook-error.ts";
export { WebhookServer } from "./webhook-server.ts";
export type { WebhookAddress, WebhookServerComponents } from "./webhook-server.ts";
