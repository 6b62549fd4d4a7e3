import { declareMetrics } from "../runtime/index.ts";

/** Metrics of the operator's process. */
export const operatorMetrics = declareMetrics("operator/main", {
  leasesLost: {
    kind: "counter",
    name: "spillway_operator_leases_lost_total",
    help:
      "Times that this operator has lost the Lease of the leader without releasing it, usually " +
      "because the API server did not respond for 10 s.",
    labels: [],
  },
});
