/**
 * Each alert uses existing metrics, and has a runbook and two test cases. test/chart runs the cases
 * with promtool.
 */
import { describe, expect, test } from "vitest";
import { ownObjects } from "../../operator/manifests/index.ts";
import {
  alertCases,
  type AlertCase,
  type AlertRule,
  alertRules,
  runbookFolder,
  runbookOf,
} from "../support/alerting-rules.ts";
import { exposedMetrics, metricsIn } from "../support/prometheus.ts";
import { paths, readFiles } from "./tree.ts";

const rules = alertRules();
const cases = alertCases();

/** What an alert lacks of what an engineer on call reads, in words. */
function lacks({ alert, for: wait, labels, annotations = {} }: AlertRule): string[] {
  const said = [
    [/^Spillway[A-Z]/.test(alert), "a name that begins with Spillway"],
    [["critical", "warning"].includes(labels?.severity ?? ""), "a severity, critical or warning"],
    [wait !== undefined, "how long it must hold (for)"],
    [annotations["summary"]?.endsWith(".") === true, "a sentence as summary"],
    [/\d/.test(annotations["description"] ?? ""), "a description with the numbers"],
    [annotations["runbook_url"] === runbookFolder + runbookOf(alert), "its page as runbook_url"],
  ] as const;
  return said.filter(([is]) => !is).map(([, what]) => `${alert} lacks ${what}`);
}

/** Labels that the sentences of an alert name, and that what fires does not carry. */
function strangeLabels({ alert, annotations = {} }: AlertRule, tried: readonly AlertCase[]) {
  const fired = tried.flatMap(({ firing }) => firing).filter((it) => it.includes(`"${alert}"`));
  const named = Object.values(annotations)
    .flatMap((text) => [...text.matchAll(/\$labels\.(\w+)/g)])
    .map((match) => match[1] ?? "");
  return named.filter((label) => !fired.every((labels) => new RegExp(`\\b${label}=`).test(labels)));
}

describe("alerts", () => {
  test("have a severity, a duration, a summary, a description and a runbook link", () => {
    expect(rules.flatMap(lacks)).toEqual([]);
  });

  test("each have a page in docs/runbooks, and every page there has an alert", () => {
    const pages = paths.filter((path) => path.startsWith(runbookFolder));
    const expected = rules.map(({ alert }) => runbookOf(alert));
    expect(pages).toEqual(expected.map((name) => runbookFolder + name).toSorted());
  });

  test("have runbooks with the same sections in the same order", () => {
    const parts = ["Meaning", "Impact", "First look", "Causes and remedies"];
    const differing = readFiles(/^docs\/runbooks\/.+\.md$/).filter(({ text }) => {
      const found = [...text.matchAll(/^## (.+)$/gm)].map((match) => match[1]);
      return found.join() !== parts.join();
    });
    expect(differing.map(({ path }) => path)).toEqual([]);
  });

  test("have runbooks whose title is the alert's name", () => {
    for (const { alert } of rules) {
      const [page] = readFiles(new RegExp(`^${runbookFolder}${runbookOf(alert)}$`));
      expect(page?.text.split("\n")[0]).toBe(`# ${alert}`);
    }
  });

  test("use only exposed metrics, and the name of the operator's Lease", async () => {
    const exposed = await exposedMetrics();
    const strange = rules.flatMap(({ alert, expr }) =>
      metricsIn(expr)
        .filter((name) => !exposed.has(name))
        .map((name) => `${alert}: ${name}`),
    );
    expect(strange).toEqual([]);
    const leases = rules.flatMap(({ expr }) => [
      ...expr.matchAll(/leader_election_master_status\{name="([^"]+)"\}/g),
    ]);
    expect(new Set(leases.map((match) => match[1]))).toEqual(new Set([ownObjects.lease]));
  });

  test("each have a test case that fires and one that does not", () => {
    for (const { alert } of rules) {
      const own = cases.filter(({ name }) => name.startsWith(`${alert} `));
      const fires = own.filter(({ firing }) => firing.some((it) => it.includes(`"${alert}"`)));
      const silent = own.filter(({ firing }) => !firing.some((it) => it.includes(`"${alert}"`)));
      expect(fires.length, `${alert} fires in no case`).toBeGreaterThan(0);
      expect(silent.length, `${alert} is silent in no case`).toBeGreaterThan(0);
    }
  });

  test("use only their own labels in their annotations", () => {
    for (const rule of rules) expect(strangeLabels(rule, cases), rule.alert).toEqual([]);
  });
});

describe("the checks of alerts", () => {
  const rule: AlertRule = {
    alert: "SpillwayIdle",
    expr: "up == 0",
    for: "5m",
    labels: { severity: "warning" },
    annotations: {
      summary: "It is idle.",
      description: "For 5 minutes in {{ $labels.namespace }}.",
      runbook_url: "docs/runbooks/idle.md",
    },
  };

  test("detect a missing or invalid field", () => {
    expect(lacks(rule)).toEqual([]);
    expect(lacks({ ...rule, labels: { severity: "page" } })).toHaveLength(1);
    expect(lacks({ alert: "Idle", expr: "up" })).toHaveLength(6);
  });

  test("detect a label that the alert does not have", () => {
    const fired = (labels: string): AlertCase => ({ name: "SpillwayIdle", firing: [labels] });
    const labels = 'ALERTS{alertname="SpillwayIdle",namespace="a"}';
    expect(strangeLabels(rule, [fired(labels)])).toEqual([]);
    expect(strangeLabels(rule, [fired('ALERTS{alertname="SpillwayIdle"}')])).toEqual(["namespace"]);
  });

  test("find the metrics of an expression, and detect one that is not exposed", async () => {
    const expression =
      'sum by (name, code) (rate(a_total{code!~"b|c"}[5m])) / on (job) group_left (pod) ' +
      "max_over_time(d:e[1h]) offset 5m > bool 1e3 and time() - f unless ignoring (g) h";
    expect(metricsIn(expression)).toEqual(["a_total", "d:e", "f", "h"]);
    expect((await exposedMetrics()).has("spillway_gone_total")).toBe(false);
  });
});
