/** Generates docs/operations/what-can-break.md from the list in `situations/`. */
import { runbookOf } from "../../test/support/alerting-rules.ts";
import { table } from "./page-table.ts";
import { type Said, situationGroups } from "../../test/support/situations/index.ts";

/** What each place says, a line for each that is not green. */
function seen({ condition, kubectl, status, check, readyz, alert }: Said): string {
  const lines = [
    ...(condition === undefined ? [] : [`\`${condition}\``]),
    ...(kubectl === undefined ? [] : [`kubectl: “${kubectl}”`]),
    ...(status === undefined ? [] : [`status: “${status[1]}”`]),
    ...(check === undefined ? [] : [`check: “${check}”`]),
    ...(readyz === undefined ? [] : [`/readyz: “${readyz}”`]),
    ...[alert ?? []].flat().map((it) => `[${it}](../runbooks/${runbookOf(it)})`),
  ];
  return lines.join("<br>");
}

/** @param made the line that says where the page comes from. */
export function whatCanBreakPage(made: string): string {
  const groups = situationGroups.map(({ title, situations }) => {
    const rows = situations.map(({ what, says, next }) => [seen(says), what, next]);
    return `## ${title}\n\n${table(["you see", "what has happened", "what to do"], rows)}\n`;
  });
  return `${made}

# Troubleshooting: symptoms, alerts and runbooks

This page lists each problem that Spillway can report, with its cause and its remedy. If jobs do not run or sessions fail, run these
commands. Then search this page for the words that they print:

\`\`\`sh
kubectl get demands,capabilities,sessiontiers -n NAMESPACE
spillway status -n NAMESPACE
spillway check
\`\`\`

\`kubectl get\` shows the condition \`Ready\` and its reason. \`kubectl describe\` also shows the other conditions, with messages that name
the pods and the next step. On one machine, use \`spillway status FOLDER\`.

If only one job is stuck, \`spillway explain -n NAMESPACE JOB_ID\` says why.

In the tables, the column "you see" has the condition, the words that a command prints, and the
[alert for Prometheus](../../helm/spillway/files/alerts.yaml). Each alert links to its runbook.
[The glossary](../reference/glossary.md) defines their terms.

You can ignore \`MulticastReachable=False\`, because [multicast is optional](install.md#multicast).
[The fault tests](../background/faults.md) show what happens to jobs while pods, nodes or the API server fail.

${groups.join("\n")}`;
}
