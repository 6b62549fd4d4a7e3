import { declareMetrics } from "../../runtime/index.ts";

export const controlMetrics = declareMetrics("sidecar/control", {
  attached: {
    kind: "gauge",
    name: "spillway_control_attached",
    help: "1 while the sidecar is connected to the operator, else 0.",
    labels: [],
  },
  certificateExpiry: {
    kind: "gauge",
    name: "spillway_control_certificate_expiry_timestamp_seconds",
    help: "When the sidecar's certificate expires, in seconds since 1970. 0 if it has none.",
    labels: [],
  },
  connectAttempts: {
    kind: "counter",
    name: "spillway_control_openings_total",
    help: "Attempts to connect to the operator.",
    labels: [],
  },
  certificates: {
    kind: "counter",
    name: "spillway_control_certificates_total",
    help: "Certificates from the operator. `result` says whether they were valid.",
    labels: ["result"],
  },
});
