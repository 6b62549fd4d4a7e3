/** The checks of Demands, Capabilities and SessionTiers. No I/O. */
import { namespaceFull } from "../../../operator/manifests/index.ts";
import type { Condition } from "../../../resources/index.ts";
import { bad, type CheckLine, good } from "./check-line.ts";
import { conditionProblems } from "../status/cluster-status.ts";
import type { DatedEvent, OwnResource } from "../resources.ts";

export interface FoundResource {
  readonly kind: "Demand" | "Capability" | "SessionTier";
  readonly object: OwnResource;
}

/** The maximum number of messages in one line, and the maximum length of each. */
const maxListed = 5;
const maxLength = 1_000;

/** How many namespaces get their own line. The others are named in the last line. */
const maxNamespaces = 20;

/** Reasons that are transient or that the user chose. */
const benignReasons: ReadonlySet<Condition["reason"]> = new Set(["Scaling", "Paused"]);

/** A resource works with these reasons, so they are only warnings. */
const toleratedReasons: typeof benignReasons = new Set([
  ...benignReasons,
  "PrimaryAlone",
  "BackupOnSameNode",
  "BacklogTooLarge",
  "TooFewMachines",
  "SessionsMove",
]);

/**
 * Repeats the problems in the resources' conditions, one line for each namespace. A resource
 * without a status is left out: the line about the operator or about namespaces explains why it has
 * none.
 */
export function checkResources(found: readonly FoundResource[]): CheckLine[] {
  const wrong = [...Map.groupBy(found, ({ object }) => object.metadata.namespace ?? "")]
    .map(([namespace, resources]) => ({
      namespace,
      problems: resources.flatMap((it) => problemsOf(it, benignReasons)),
      isBad: resources.some((it) => problemsOf(it, toleratedReasons).length > 0),
    }))
    .filter(({ problems }) => problems.length > 0)
    .sort((left, right) => (left.namespace < right.namespace ? -1 : 1));
  if (wrong.length === 0) {
    const jobs = "to see their jobs: spillway status -n NAMESPACE";
    return [good("resources", `${found.length} found, none has a bad condition; ${jobs}`)];
  }
  const rest = wrong.slice(maxNamespaces).map(({ namespace }) => namespace);
  return [
    ...wrong.slice(0, maxNamespaces).map(({ namespace, problems, isBad }): CheckLine => {
      const listed = problems.slice(0, maxListed).map((text) => text.slice(0, maxLength));
      const more = problems.length > maxListed ? [`And ${problems.length - maxListed} more.`] : [];
      const text = [...listed, ...more].join(" ");
      return { status: isBad ? "bad" : "warning", subject: `resources of ${namespace}`, text };
    }),
    ...(rest.length === 0 ? [] : [bad("resources", `also wrong in ${rest.join(", ")}`)]),
  ];
}

function problemsOf(
  { kind, object: { metadata, status } }: FoundResource,
  ignored: typeof benignReasons,
): string[] {
  const all = status?.conditions ?? [];
  const conditions = all.filter(({ reason }) => !ignored.has(reason));
  if (conditions.length === 0 || metadata.deletionTimestamp !== undefined) return [];
  return conditionProblems(kind, { name: metadata.name, live: false, conditions }).map(
    ({ text }) => text,
  );
}

/**
 * Finds namespaces that exceed their quota in the operator. Only events show this, because the
 * operator writes no status there.
 * @param events The events with the reason `NamespaceFull`.
 * @returns One line if some of them are recent, otherwise none.
 */
export function checkNamespaceQuota(
  events: readonly DatedEvent[],
  nowEpochMs: number,
): CheckLine[] {
  const recentMs = 2 * namespaceFull.gapMs;
  const recent = events.filter(({ eventTime, series }) => {
    return nowEpochMs - Date.parse(series?.lastObservedTime ?? eventTime) <= recentMs;
  });
  const names = [...new Set(recent.map(({ metadata }) => metadata.namespace ?? ""))];
  if (names.length === 0) return [];
  const text =
    `in the last ${recentMs / 1_000} s, the operator had no room for all objects of ` +
    `${names.slice(0, maxNamespaces).join(", ")}. It does not work there until you delete ` +
    "some, or raise the chart value operator.namespaceQuotaPercent or its memory limit.";
  return [bad("full namespaces", text)];
}

/** Returns one line if there are messages about problems, otherwise none. */
export function checkMessages(subject: string, messages: readonly string[]): CheckLine[] {
  if (messages.length === 0) return [];
  const more = messages.length > maxListed ? [`And ${messages.length - maxListed} more.`] : [];
  return [bad(subject, [...messages.slice(0, maxListed), ...more].join(" "))];
}
