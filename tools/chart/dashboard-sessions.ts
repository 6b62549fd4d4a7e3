/** The row of the Grafana dashboard about sessions. */
import { ofNamespace, type Query, type RowSpec } from "./dashboard-panel.ts";

function byTier(of: "sum" | "max", expr: string, legend = ""): Query {
  return {
    expr: `${of} by (namespace, tier) (${expr})`,
    legend: `{{namespace}}/{{tier}} ${legend}`.trim(),
  };
}

const gauge = (name: string): string => `${name}{${ofNamespace}}`;
const rate = (name: string): string => `rate(${gauge(name)}[$__rate_interval])`;

/** SessionTiers. All panels but the first are about shared ones. */
export const sessionsRow: RowSpec = {
  title: "Sessions",
  panels: [
    {
      title: "Reads and writes of sessions",
      about: "A hit is read from the pod's shared memory.",
      kind: "lines",
      unit: "ops",
      queries: [
        byTier("sum", rate("spillway_tier_hits_total"), "hits"),
        byTier("sum", rate("spillway_tier_misses_total"), "misses"),
        byTier("sum", rate("spillway_tier_writes_total"), "writes"),
      ],
    },
    {
      title: "Partitions with a primary",
      about: "All 1,024 should have one. Calls for the others wait, and fail after 6 s.",
      kind: "lines",
      unit: "short",
      queries: [byTier("sum", gauge("spillway_relief_primary_partitions"))],
    },
    {
      title: "Relief pods in sync",
      about: "One may be missing. If two are, calls fail.",
      kind: "lines",
      unit: "short",
      queries: [byTier("sum", gauge("spillway_relief_whole"))],
    },
    {
      title: "Elections",
      about:
        "Partitions that got a new primary. Without a restart, it means too little CPU or a bad network.",
      kind: "lines",
      unit: "ops",
      queries: [byTier("sum", rate("spillway_relief_terms_total"))],
    },
    {
      title: "Invalidations",
      about: "One that a front does not confirm delays a write by up to 1 s.",
      kind: "lines",
      unit: "ops",
      queries: [
        byTier("sum", rate("spillway_relief_invalidations_total"), "sent"),
        byTier("sum", rate("spillway_relief_lease_waits_total"), "not confirmed"),
      ],
    },
    {
      title: "Storage of the fullest relief pod",
      about: "At 100 % new sessions are refused.",
      kind: "lines",
      unit: "percentunit",
      queries: [byTier("max", `${gauge("spillway_relief_sessions")} / spillway_relief_capacity`)],
    },
  ],
};
