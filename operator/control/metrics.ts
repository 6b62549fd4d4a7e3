import { declareMetrics, type Handles } from "../../runtime/index.ts";

export const controlPlaneMetrics = declareMetrics("operator/control", {
  streams: {
    kind: "gauge",
    name: "spillway_operator_control_streams",
    help: "Sidecars that are connected to this operator. 0 if it is not the leader.",
    labels: [],
  },
  caExpiry: {
    kind: "gauge",
    name: "spillway_operator_authority_expiry_timestamp_seconds",
    help: "When the certificate authority expires, in seconds since 1970.",
    labels: [],
  },
  reviews: {
    kind: "counter",
    name: "spillway_operator_control_reviews_total",
    help:
      "Tokens of sidecars that were checked. `result`: accepted, refused, limited (too many " +
      "checks at once), unavailable (no answer from the API server), or remembered from an " +
      "earlier check.",
    labels: ["result"],
  },
  certificates: {
    kind: "counter",
    name: "spillway_operator_control_certificates_total",
    help:
      "Certificate requests of sidecars. `result`: issued, refused because the request is " +
      "invalid, or failed.",
    labels: ["result"],
  },
  refusals: {
    kind: "counter",
    name: "spillway_operator_control_refusals_total",
    help: "Errors that the operator sent to sidecars, by code. errors.md lists the codes.",
    labels: ["code"],
  },
  messages: {
    kind: "counter",
    name: "spillway_operator_control_messages_total",
    help: "Messages sent to sidecars, by kind.",
    labels: ["kind"],
  },
  messageBytes: {
    kind: "counter",
    name: "spillway_operator_control_message_bytes_total",
    help: "Size of these messages, without HTTP/2 and TLS.",
    labels: ["kind"],
  },
  unacknowledged: {
    kind: "gauge",
    name: "spillway_operator_control_unacknowledged_resources",
    help:
      "Settings that connected sidecars have not confirmed yet. A resource counts once for " +
      "each sidecar.",
    labels: [],
  },
  generationLag: {
    kind: "gauge",
    name: "spillway_operator_control_generation_lag",
    help: "How many changes of a resource the slowest connected sidecar has not confirmed yet.",
    labels: [],
  },
});

export type ControlPlaneHandles = Handles<(typeof controlPlaneMetrics)["declarations"]>;

/** The label `result` of a token review. */
export type ReviewResult = "accepted" | "refused" | "limited" | "unavailable" | "remembered";

/** The label `result` of a certificate request. */
export type CertificateResult = "issued" | "refused" | "failed";
