/** Makes docs/runbooks/README.md, the list of the chart's alerts. */
import { alertRules, runbookOf } from "../../test/support/alerting-rules.ts";
import { table } from "./page-table.ts";

/** @param made the comment that says how the page was made. */
export function runbooksPage(made: string): string {
  const rows = alertRules()
    .toSorted((a, b) => a.alert.localeCompare(b.alert, "en"))
    .map(({ alert, labels, annotations }) => [
      `[${alert}](${runbookOf(alert)})`,
      labels?.severity ?? "",
      annotations?.["summary"] ?? "",
    ]);
  return `${made}

# Runbooks

The Helm chart has these [alerts for Prometheus](../../helm/spillway/files/alerts.yaml). Each alert has a runbook, which says what it
means, where to look first, and what to do. If you have a symptom but no alert, see [what can break](../operations/what-can-break.md).

${table(["alert", "severity", "meaning"], rows)}
`;
}
