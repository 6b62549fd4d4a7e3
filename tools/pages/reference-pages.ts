/**
 * The pages that are made from the source. `npm run generate:docs` writes them; test/tidy compares
 * them with what is committed.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { format } from "node:util";
import ts from "typescript";
import { problemStatus } from "../../sidecar/refusals/refusal.ts";
import { problemDescriptions } from "../../sidecar/http/problems/problem-description.ts";
import type { TargetRefusal } from "../../sidecar/work/worker/held-lease.ts";
import type { SystemCode } from "../../sidecar/work/core/job.ts";
import { declaredSets } from "../../test/support/prometheus.ts";
import { top } from "../../test/tidy/tree.ts";
import { appsPage } from "./apps-page.ts";
import { pageWithDifferences } from "./difference-tables.ts";
import { pageWithFigures } from "./figure-tables.ts";
import { httpApiPage } from "./http-api-page.ts";
import { table } from "./page-table.ts";
import { performancePage } from "./performance-page.ts";
import { terminalPicture } from "./terminal-picture.ts";
import { commandHelp, publicTypes } from "./public-surface.ts";
import { resourcesPage } from "./resources-page.ts";
import { whatCanBreakPage } from "./what-can-break-page.ts";

/** One word of a closed list, with the sentence above it. */
interface DocumentedWord {
  readonly word: string;
  readonly sentence: string;
}

const made = "<!-- Made from the source by `npm run generate:docs`. Do not edit. -->";

/** The comment directly above a node (and the bar before it, in a union), as one line. */
function commentAbove(node: ts.Node, source: ts.SourceFile): string {
  const before = source.text.slice(0, node.getStart(source));
  const comment = /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\s*\|?\s*$/.exec(before)?.[1] ?? "";
  return comment
    .replaceAll(/^\s*\* ?/gm, "")
    .replaceAll(/\s+/g, " ")
    .trim();
}

/**
 * @param path file that declares the list, as a union of words or an array of them.
 * @param name of the type or constant.
 * @returns each word with the comment above it, in order.
 * @throws {Error} when the list is not there or a word has no sentence.
 */
export function documentedWords(path: string, name: string): DocumentedWord[] {
  const text = readFileSync(join(top, path), "utf8");
  const source = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  const words: DocumentedWord[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteral(node)) {
      words.push({ word: node.text, sentence: commentAbove(node, source) });
    }
    ts.forEachChild(node, visit);
  };
  for (const statement of source.statements) {
    const declared = ts.isVariableStatement(statement)
      ? statement.declarationList.declarations[0]
      : statement;
    if (declared === undefined || !("name" in declared)) continue;
    if ((declared.name as ts.Identifier).text === name) visit(declared);
  }
  const bare = words.filter(({ sentence }) => sentence === "").map(({ word }) => word);
  if (words.length === 0) throw new Error(`${path}: there is no list ${name}`);
  if (bare.length > 0) throw new Error(`${path}: no sentence above ${bare.join(", ")} of ${name}`);
  return words;
}

function wordTable(path: string, name: string): string {
  const words = documentedWords(path, name);
  return table(
    ["code", "meaning"],
    words.map(({ word, sentence }) => [`\`${word}\``, sentence]),
  );
}

const systemOutcomes: Readonly<Record<SystemCode, string>> = {
  CANCELLED: "A program or a person has cancelled the job, or erased its tenant.",
  SUPERSEDED:
    "The job waited for a retry, and a newer job of its unique key took its place. Its state is `cancelled`.",
  DEADLINE_EXCEEDED: "The job's deadline passed before it had a result.",
  ATTEMPTS_EXHAUSTED:
    "All attempts failed without an error from the application: the leases expired, or the workers were lost.",
  INVALID_PAYLOAD:
    "The job was added in SQL, and its request does not fit the Demand's contract. It is dead.",
  DEMAND_REMOVED: "The Demand was removed before the job had finished.",
  SHUTDOWN: "The program or sidecar with the queue stopped before the job had a result.",
};

const linkAnswers: Readonly<Record<TargetRefusal, string>> = {
  full: "The queue already has `maxProviders` workers. The worker tries again later.",
  draining: "The pod with the queue is shutting down. The worker tries again after 5 s.",
  incompatible:
    "A field has different types in the two contracts. The reason names it. The worker tries again after 30 s.",
};

/** @returns docs/reference/errors.md: every code that a program or a peer can be answered with. */
export function errorsPage(): string {
  const problems = Object.entries(problemDescriptions).map(([code, { meaning, remedy }]) => {
    const status = problemStatus[code as keyof typeof problemStatus];
    return [`\`${code}\``, String(status), meaning, remedy];
  });
  return `${made}

# Errors

Every error has a code and a sentence. Programs should compare the code, because sentences may change.

## Errors of the HTTP API

An error is a JSON object (\`application/problem+json\`) with these fields: \`{type, title, status, code, detail, fieldPath?, bound?,
value?}\`.

${table(["code", "status", "what has happened", "what to do"], problems)}

## System outcomes

A job can finish without a result and without an error of the worker. Its outcome then has one of these codes. The SDKs throw these
codes, and those of the table above, as \`JobError\` in TypeScript and as \`SpillwayError\` in Python.

${table(
  ["code", "meaning"],
  Object.entries(systemOutcomes).map(([code, meaning]) => [`\`${code}\``, meaning]),
)}

## Why a job is not moving

\`spillway explain JOB_ID\` and \`GET /v1/jobs/{id}/explain\` return these reasons: \`{state, nodeId, reasons: [{code, message, facts}]}\`.
\`nodeId\` is the node whose queue has the job.

${wordTable("sidecar/work/service/reason-code.ts", "reasonCodes")}

## Problems of a folder or a namespace

\`spillway status --json\` has these codes in \`problemCodes\`, and the sentences in \`problems\`, in the same order.
[Troubleshooting](../operations/what-can-break.md) says what to do.

${wordTable("cli/inspect/problem.ts", "problemCodes")}

## Errors of the SDK

The SDK throws them as \`SdkError\`, with the code in \`code\`.

${wordTable("clients/typescript/sdk-error.ts", "SdkErrorCode")}

A \`JobError\` may also have one of these codes, which come from the client itself:

${table(
  ["code", "meaning"],
  [
    [
      "`SIDECAR_UNREACHABLE`",
      "The sidecar has not responded for 60 s, or for 20 s to a call such as a lookup. A list or a slice has 40 s. The time behind other calls counts only while the sidecar responds to nothing.",
    ],
    [
      "`DEMAND_CLOSED`",
      "The program has closed the Demand. A job that was accepted continues in the sidecar.",
    ],
    ["`INVALID_RESULT`", "The program's contract cannot decode the result."],
    ["`NOT_SENT`", "`addMany` had read this request when an earlier one was refused."],
    [
      "`ITERATION_FAILED`",
      "The iterable of `addMany`, or the function for its options, has thrown an error.",
    ],
  ],
)}

The clients end a job with [steps or batches](../jobs/steps.md) with these codes. Its producer gets them in a \`WorkerError\`:

${table(
  ["code", "meaning"],
  [
    [
      "`INVALID_STEP`",
      "A step, sleep or batch was used wrongly, for example with a name that the attempt had already used. The message says how. The job is dead.",
    ],
    ["`PAYLOAD_TOO_LARGE`", "The checkpoint exceeds 256 KiB, or a page of a batch can never fit."],
    [
      "`BATCH_LOST`",
      "The children's queue has lost the batch. The parent is dead, unless it catches this error.",
    ],
  ],
)}

The [Python client](../clients/python.md#errors) raises \`SpillwayError\`. It also has these codes:

${table(
  ["code", "meaning"],
  [
    ["`FORKED`", "A forked child has used an object that only works in its parent."],
    ["`WORKER_STUCK`", "Cancelled functions have held all slots of a Capability for a minute."],
    ["`UNKNOWN_TASK`", "A worker of `spillway.django` cannot import the task. The job is retried."],
  ],
)}

## Why two sidecars disconnect

You see these codes in logs, in \`GET /v1/peers\` and in metrics.

${wordTable("sidecar/peers/transport/frames/close-code.ts", "closeCodes")}

## Why a queue refuses a worker

\`GET /v1/capabilities\` shows this state, with a reason, for each queue that did not accept the worker. The worker can still finish
the jobs that it has.

${table(
  ["state", "meaning"],
  Object.entries(linkAnswers).map(([state, meaning]) => [`\`${state}\``, meaning]),
)}

## Refusals of the control stream

You see these codes in the logs of the sidecar and the operator, and in the sidecar's \`/readyz\`. The control stream is
the connection between a sidecar and the operator.

${table(["code", "meaning"], controlRefusals())}

## Why an announcement is refused

Sidecars announce themselves by multicast. The metric \`spillway_multicast_announcements_refused_total\` counts refused announcements,
with these codes as \`reason\`.

${wordTable("sidecar/peers/discovery/refusal.ts", "announcementRefusals")}
`;
}

/** Words and comments of the enum RefusalCode in the control stream's proto. */
function controlRefusals(): string[][] {
  const proto = readFileSync(join(top, "proto/spillway/control/v1/control.proto"), "utf8");
  const body = /^enum RefusalCode \{([\s\S]*?)^\}/m.exec(proto)?.[1] ?? "";
  const words = body.matchAll(/((?: {2}\/\/.*\n)+) {2}REFUSAL_CODE_([A-Z_]+) = ([1-9]\d*);/g);
  const rows = [...words].map(([, comment = "", word = ""]) => [
    `\`${word}\``,
    comment
      .replaceAll(/^ *\/\/ ?/gm, "")
      .replaceAll(/\s+/g, " ")
      .trim(),
  ]);
  if (rows.length === 0) throw new Error("control.proto: there is no enum RefusalCode");
  return rows;
}

/** @returns docs/reference/metrics.md: every metric that a module declares. */
export async function metricsPage(): Promise<string> {
  const sets = await declaredSets();
  const sections = [...Map.groupBy(sets, ({ module }) => module)].map(([module, ofModule]) => {
    const rows = ofModule
      .flatMap(({ declarations }) => Object.values(declarations))
      .map(({ name, kind, labels, help }) => {
        return [`\`${name}\``, kind, labels.map((label) => `\`${label}\``).join(", "), help];
      });
    return `## \`${module}\`\n\n${table(["metric", "kind", "labels", "meaning"], rows)}\n`;
  });
  return `${made}

# Metrics

Sidecars and the operator have metrics for Prometheus at \`/metrics\`, on port 17078. To read those of one pod, run
\`kubectl get --raw /api/v1/namespaces/NAMESPACE/pods/POD:17078/proxy/metrics\`. The chart sets up the scraping if your cluster has
Prometheus Operator. Times are in seconds, sizes in bytes. The process metrics of \`prom-client\` are there too. A counter with a label such as \`code\` may have no series
until it first counts, and \`increase()\` misses that first step.

Under \`spillway up\`, the sidecars serve them on loopback. It prints the path of a file that lists their addresses. Name that file in
\`file_sd_configs\` of a Prometheus that runs as your user, with \`refresh_interval: 5s\`, because each start makes a new one. Then try
[the alerts and the dashboard](../operations/install.md#monitoring) from a checkout. Leave out the alerts on the operator's metrics.

The headings say which part of the program has the metrics. The operator has those under \`operator/\`, and the usual metrics of
Kubernetes controllers, which \`operator/kubernetes/README.md\` lists. Sidecars have the others.

${sections.join("\n")}`;
}

/** @returns path → text of every page that is made from the source. */
export async function referencePages(): Promise<Record<string, string>> {
  return {
    "README.md": pageWithFigures("README.md"),
    "docs/jobs/testing.md": pageWithDifferences("docs/jobs/testing.md", "python-test-mode"),
    "docs/reference/apps.md": appsPage(made),
    "docs/start/compare.md": pageWithFigures("docs/start/compare.md"),
    "docs/reference/errors.md": errorsPage(),
    "docs/reference/http-api.md": await httpApiPage(made),
    "docs/images/terminal.svg": terminalPicture(),
    "docs/reference/metrics.md": await metricsPage(),
    "docs/background/performance.md": performancePage(made),
    "docs/reference/postgres.md": pageWithDifferences("docs/reference/postgres.md", "postgres"),
    "docs/reference/resources.md": resourcesPage(made),
    "docs/operations/sizing.md": pageWithFigures("docs/operations/sizing.md"),
    "docs/operations/what-can-break.md": whatCanBreakPage(made),
    // What users rely on: a review shows each change of it.
    "test/golden/commands.txt": commandHelp(top),
    "test/golden/package-types.txt": publicTypes(top),
  };
}

if (import.meta.main) {
  for (const [path, text] of Object.entries(await referencePages())) {
    writeFileSync(join(top, path), text);
    process.stdout.write(format("%s: %d lines\n", path, text.split("\n").length - 1));
  }
}
