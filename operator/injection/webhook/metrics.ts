import { declareMetrics, type Handles } from "../../../runtime/index.ts";

export const webhookMetrics = declareMetrics("operator/injection/webhook", {
  reviews: {
    kind: "counter",
    name: "spillway_operator_webhook_reviews_total",
    help:
      "Pods that the webhook checked. `result`: injected (a sidecar was added), left as they " +
      "are, refused, or failed.",
    labels: ["result"],
  },
  rejected: {
    kind: "counter",
    name: "spillway_operator_webhook_rejected_total",
    help:
      "Requests that the webhook did not accept: invalid, too long, too slow, or too many at " +
      "once. Also connections that were closed in favour of newer ones.",
    labels: ["reason"],
  },
  seconds: {
    kind: "histogram",
    name: "spillway_operator_webhook_seconds",
    help: "Time from the end of a request to the answer of the webhook.",
    labels: [],
    buckets: [0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1],
  },
});

export type WebhookHandles = Handles<(typeof webhookMetrics)["declarations"]>;

/** The values of the label `result`. */
export type ReviewResult = "injected" | "unchanged" | "refused" | "failed";

/** The values of the label `reason`. */
export type RejectedReason = "malformed" | "path" | "late" | "tooLong" | "busy" | "connections";
