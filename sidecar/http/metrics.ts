import { declareMetrics, type Handles } from "../../runtime/index.ts";

export const apiMetrics = declareMetrics("sidecar/http", {
  requests: {
    kind: "counter",
    name: "spillway_api_requests_total",
    help: "Calls of the HTTP API that were answered.",
    labels: ["route", "method", "status"],
  },
  streams: {
    kind: "gauge",
    name: "spillway_api_streams",
    help: "Open event streams.",
    labels: [],
  },
  cutOff: {
    kind: "counter",
    name: "spillway_api_clients_cut_off_total",
    help: "Clients that were disconnected because they read too slowly.",
    labels: ["kind"],
  },
  pushed: {
    kind: "counter",
    name: "spillway_push_deliveries_total",
    help: "Jobs that were pushed to the application. `verb` says what happened to them.",
    labels: ["capability", "verb"],
  },
  pushAccepting: {
    kind: "gauge",
    name: "spillway_push_accepting",
    help: "1 while the application accepts pushed jobs, else 0.",
    labels: ["capability"],
  },
});

export type ApiMetrics = Handles<(typeof apiMetrics)["declarations"]>;
