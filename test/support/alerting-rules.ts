/** Reads the chart's alerts, their runbooks and their test cases. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { paths, top } from "../tidy/tree.ts";

/** One alert of helm/spillway/files/alerts.yaml. */
export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels?: { readonly severity?: string };
  readonly annotations?: Readonly<Record<string, string>>;
}

/** One `promql_expr_test` of a file for `promtool test rules`. */
export interface AlertCase {
  /** The name of the case. It begins with the name of its alert. */
  readonly name: string;
  /** Labels of the alerts that must fire, as PromQL writes them; empty: none. */
  readonly firing: readonly string[];
}

/** Where the alerts are. */
export const alertsFile = "helm/spillway/files/alerts.yaml";

/** Where the pages are, with a slash at the end. */
export const runbookFolder = "docs/runbooks/";

interface RuleFile {
  readonly groups: readonly { readonly rules: readonly AlertRule[] }[];
}

interface CaseFile {
  readonly tests: readonly {
    readonly name: string;
    readonly promql_expr_test: readonly { readonly exp_samples?: readonly { labels: string }[] }[];
  }[];
}

function yamlOf(path: string): unknown {
  return parse(readFileSync(join(top, path), "utf8"));
}

/** @returns every alert, in the order of the file. */
export function alertRules(): AlertRule[] {
  return (yamlOf(alertsFile) as RuleFile).groups.flatMap(({ rules }) => rules);
}

/** Files for `promtool test rules`. */
export const caseFiles = paths.filter((path) => /^test\/chart\/alerts\/.+\.yaml$/.test(path));

/** @returns every case of these files. */
export function alertCases(): AlertCase[] {
  return caseFiles
    .flatMap((path) => (yamlOf(path) as CaseFile).tests)
    .map(({ name, promql_expr_test: exprTests }) => ({
      name,
      firing: exprTests.flatMap(({ exp_samples = [] }) => exp_samples.map(({ labels }) => labels)),
    }));
}

/** @returns the name of an alert's page: SpillwayNobodyLeads → nobody-leads.md. */
export function runbookOf(alert: string): string {
  const words = alert.replace(/^Spillway/, "").match(/[A-Z][a-z0-9]*/g) ?? [];
  return `${words.join("-").toLowerCase()}.md`;
}
