/**
 * Finds the alerts that would fire if the current state lasted. It gives promtool the chart's rules
 * and an hour of samples made from the pods' `/metrics`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { alertRules, alertsFile } from "../support/alerting-rules.ts";
import { metricsIn, promtool } from "../support/prometheus.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { top } from "../tidy/tree.ts";

/** The text of `/metrics` by pod, `NAMESPACE/NAME`. */
export type Scrape = ReadonlyMap<string, string>;

/** An alert that fires: its labels, `alertname` among them. */
export type Firing = Readonly<Record<string, string>>;

/** Minutes that everything goes on: longer than any rule looks back, and waits. */
const minutes = 60;

/** It grows by itself: each minute a job waits for a minute more, s. */
const waits = { metric: "spillway_demand_oldest_ready_seconds", growth: 60 } as const;

const read = new Set(alertRules().flatMap(({ expr }) => metricsIn(expr)));

/**
 * @param before an earlier scrape: a counter grows in each minute by what it grew since then.
 * @throws {Error} with promtool's words when it can't say.
 */
export async function firingAlerts(before: Scrape, now: Scrape): Promise<readonly Firing[]> {
  const input_series = [...now].flatMap(([pod, text]) => {
    const earlier = new Map(samplesOf(before.get(pod) ?? ""));
    return samplesOf(text).map(([series, value]) => {
      const growth = growthOf(series, value - (earlier.get(series) ?? 0), text);
      if (growth < 0) throw new Error(`the counter ${series} has fallen. Did ${pod} restart?`);
      const values = `${String(value)}+${String(growth)}x${String(minutes)}`;
      return { series: labelled(series, pod), values };
    });
  });
  const firing = { expr: 'ALERTS{alertstate="firing"}', eval_time: `${String(minutes)}m` };
  const file = join(temporaryFolder(), "goes-on.yaml");
  const tests = [{ interval: "1m", input_series, promql_expr_test: [firing] }];
  writeFileSync(file, stringify({ rule_files: [join(top, alertsFile)], tests }));
  // It expects none, and so tells of those that there are.
  const { exitCode, output } = await promtool(["test", "rules", file]);
  const found = [...output.matchAll(/\{__name__="ALERTS", ([^}]*)\}/g)].map(([, labels = ""]) =>
    Object.fromEntries([...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, it]) => [key, it])),
  );
  if (exitCode !== 0 && found.length === 0) throw new Error(output);
  return found;
}

/** Samples that alerts read, `NAME{LABELS}` and value. */
function samplesOf(text: string): [string, number][] {
  const lines = text.matchAll(/^(\w+)(\{.*\})? (\S+)$/gm);
  return [...lines].flatMap(([, name = "", labels = "{}", value]) =>
    read.has(name) ? [[`${name}${labels}`, Number(value)]] : [],
  );
}

function growthOf(series: string, grown: number, text: string): number {
  const name = series.slice(0, series.indexOf("{"));
  if (name === waits.metric) return grown > 0 ? waits.growth : 0;
  return text.includes(`# TYPE ${name} counter`) ? grown : 0;
}

/** Adds the labels of a scrape. The chart sets `honorLabels`, so a series keeps its namespace. */
function labelled(series: string, pod: string): string {
  const [namespace = "", name = ""] = pod.split("/");
  const own = series.slice(series.indexOf("{") + 1, -1);
  const ofPod = /(^|,)namespace=/.test(own) ? "" : `namespace="${namespace}",`;
  const added = `${ofPod}pod="${name}",job="spillway",instance="${pod}"`;
  return `${series.slice(0, series.indexOf("{"))}{${own === "" ? "" : `${own},`}${added}}`;
}
