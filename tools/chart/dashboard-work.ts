/** The rows of the Grafana dashboard about queues and their workers. */
import { ofNamespace, type RowSpec } from "./dashboard-panel.ts";

const ofDemand = 'namespace=~"$namespace",demand=~"$demand"';
const byDemand = "sum by (namespace, demand)";

function total(metric: string, more = ""): string {
  return `sum(${metric}{${ofDemand}${more}})`;
}

function rateByDemand(metric: string): string {
  return `${byDemand} (rate(${metric}{${ofDemand}}[$__rate_interval]))`;
}

const demandName = "{{namespace}}/{{demand}}";

/** The median and the 99th percentile of a histogram, for each Demand. */
function percentiles(histogram: string) {
  const buckets = `rate(${histogram}_bucket{${ofDemand}}[$__rate_interval])`;
  return [50, 99].map((percent) => ({
    expr: `histogram_quantile(${String(percent / 100)}, sum by (namespace, demand, le) (${buckets}))`,
    legend: `p${String(percent)} ${demandName}`,
  }));
}

/** Queues. */
export const workRow: RowSpec = {
  title: "Work",
  panels: [
    {
      title: "Jobs waiting",
      about: "Jobs that are ready and that no worker has taken.",
      kind: "number",
      unit: "short",
      queries: [{ expr: total("spillway_demand_jobs", ',state="ready"'), legend: "ready" }],
    },
    {
      title: "Jobs in work",
      about: "Jobs that a worker holds by a lease.",
      kind: "number",
      unit: "short",
      queries: [{ expr: total("spillway_demand_jobs", ',state="running"'), legend: "running" }],
    },
    {
      title: "Oldest waiting job",
      about: "Above 5 minutes SpillwayJobsWaitTooLong is on its way.",
      kind: "number",
      unit: "s",
      queries: [
        { expr: `max(spillway_demand_oldest_ready_seconds{${ofDemand}})`, legend: "oldest" },
      ],
    },
    {
      title: "Dead jobs kept",
      about: "Jobs that were given up and can still be looked at.",
      kind: "number",
      unit: "short",
      queries: [{ expr: total("spillway_demand_jobs", ',state="dead"'), legend: "dead" }],
    },
    {
      title: "Jobs by state",
      about: "done, dead, cancelled and expired are counted while their outcome is kept.",
      kind: "lines",
      unit: "short",
      queries: [
        { expr: `sum by (state) (spillway_demand_jobs{${ofDemand}})`, legend: "{{state}}" },
      ],
    },
    {
      title: "Jobs added and leases granted",
      about: "Granted above added: attempts are repeated.",
      kind: "lines",
      unit: "ops",
      queries: [
        { expr: rateByDemand("spillway_demand_jobs_added_total"), legend: `added ${demandName}` },
        {
          expr: rateByDemand("spillway_demand_leases_granted_total"),
          legend: `granted ${demandName}`,
        },
      ],
    },
    {
      title: "Waiting time",
      about: "From ready until a worker first got the job. If it rises, add workers.",
      kind: "lines",
      unit: "s",
      queries: percentiles("spillway_demand_job_wait_seconds"),
    },
    {
      title: "Running time",
      about: "From the start of an attempt until it ended, with or without success.",
      kind: "lines",
      unit: "s",
      queries: percentiles("spillway_demand_attempt_duration_seconds"),
    },
    {
      title: "Oldest waiting job by Demand",
      about: "A line that only rises belongs to a Demand without workers, or a paused one.",
      kind: "lines",
      unit: "s",
      queries: [
        {
          expr: `max by (namespace, demand) (spillway_demand_oldest_ready_seconds{${ofDemand}})`,
          legend: demandName,
        },
      ],
    },
    {
      title: "Fullest queue",
      about:
        "Of queue.maxJobs, of queue.maxBytes, and of the rooms of keys and dead jobs; above 80% SpillwayQueueNearlyFull is on its way.",
      kind: "lines",
      unit: "percentunit",
      queries: [
        {
          expr:
            `max by (namespace, demand) (spillway_demand_pending_jobs{${ofDemand}} / ` +
            `spillway_demand_max_pending_jobs{${ofDemand}})`,
          legend: `jobs ${demandName}`,
        },
        {
          expr:
            `max by (namespace, demand) (spillway_demand_pending_bytes{${ofDemand}} / ` +
            `spillway_demand_max_pending_bytes{${ofDemand}})`,
          legend: `bytes ${demandName}`,
        },
        {
          expr: `max by (namespace, demand, room) (spillway_demand_room_used_share{${ofDemand}})`,
          legend: `{{room}} ${demandName}`,
        },
      ],
    },
    {
      title: "Refused and given up",
      about:
        "full: refused for want of room; refused: these and bad input; dead: attempts used up.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: rateByDemand("spillway_demand_jobs_refused_full_total"),
          legend: `full ${demandName}`,
        },
        {
          expr: rateByDemand("spillway_demand_jobs_refused_total"),
          legend: `refused ${demandName}`,
        },
        { expr: rateByDemand("spillway_demand_jobs_dead_total"), legend: `dead ${demandName}` },
      ],
    },
    {
      title: "Attempts that failed",
      about: "lapsed: leases that ended by time; stale: answers that came too late to count.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr: rateByDemand("spillway_demand_attempts_failed_total"),
          legend: `failed ${demandName}`,
        },
        {
          expr: rateByDemand("spillway_demand_leases_lapsed_total"),
          legend: `lapsed ${demandName}`,
        },
        { expr: rateByDemand("spillway_demand_stale_verbs_total"), legend: `stale ${demandName}` },
      ],
    },
  ],
};

/** Workers. */
export const workersRow: RowSpec = {
  title: "Workers",
  panels: [
    {
      title: "Workers and their deficit",
      about: "Connected, and how many are missing to desiredProviders.",
      kind: "lines",
      unit: "short",
      queries: [
        {
          expr: `${byDemand} (spillway_demand_workers{${ofDemand}})`,
          legend: `connected ${demandName}`,
        },
        {
          expr: `${byDemand} (spillway_demand_worker_deficit{${ofDemand}})`,
          legend: `missing ${demandName}`,
        },
      ],
    },
    {
      title: "Worker slots in use",
      about: "At 100% more replicas, or a higher concurrency, would take more.",
      kind: "lines",
      unit: "percentunit",
      queries: [
        {
          expr:
            `sum by (namespace, capability) (spillway_capability_running{${ofNamespace}}) / ` +
            `sum by (namespace, capability) (spillway_capability_slots{${ofNamespace}})`,
          legend: "{{namespace}}/{{capability}}",
        },
      ],
    },
    {
      title: "Pods whose program takes nothing",
      about: "Of Capabilities that push to the program's port.",
      kind: "lines",
      unit: "short",
      queries: [
        {
          expr: `count by (namespace, capability) (spillway_push_accepting{${ofNamespace}} == 0)`,
          legend: "{{namespace}}/{{capability}}",
        },
      ],
    },
    {
      title: "Jobs pushed",
      about: "By what became of them.",
      kind: "lines",
      unit: "ops",
      queries: [
        {
          expr:
            `sum by (capability, verb) (rate(spillway_push_deliveries_total{${ofNamespace}}` +
            "[$__rate_interval]))",
          legend: "{{capability}} {{verb}}",
        },
      ],
    },
  ],
};
