/** The state of a Demand whose queue is in a database. The operator knows it only from reports. */
import type { ConditionValue } from "../conditions.ts";
import type { QueueReport, SelectedPod } from "../observed.ts";
import type { QueueState } from "./replicated-demand.ts";

/** @param fresh the pods whose reports are recent. */
export function databaseQueueOf(fresh: readonly SelectedPod<QueueReport>[]): QueueState {
  const termOf = ({ report }: SelectedPod<QueueReport>): number => report?.part?.primary?.term ?? 0;
  const [primary] = fresh.filter((it) => termOf(it) > 0).sort((a, b) => termOf(b) - termOf(a));
  const away = databaseAway(fresh);
  // Between two terms, any pod that uses the database can take the next one.
  const works = primary === undefined ? fresh.some(usesDatabase) : usesDatabase(primary);
  const outage = (works ? undefined : away) ?? databasesDiffer(fresh);
  const degraded = works && away ? ({ ...away, status: "True" } as const) : undefined;
  const counted = primary?.report?.part?.isUncounted ? undefined : primary;
  return { primary: counted, outage, degraded, redundant: undefined };
}

/** Completes `NoPods`. Rows outlive the pods, and only a pod could count them. */
export function withWaitingRows(noPods: ConditionValue): ConditionValue {
  const message =
    "Any jobs in its database wait, because only a pod of the Demand hands them to workers. If " +
    "all its pods can end, as those of a Job do, let it select the workers too " +
    `(docs/jobs/postgres.md#without-a-running-producer). ${noPods.message}`;
  return { ...noPods, message };
}

function usesDatabase({ report }: SelectedPod<QueueReport>): boolean {
  const database = report?.part?.database;
  return database !== undefined && database.problem === undefined;
}

function databaseAway(fresh: readonly SelectedPod<QueueReport>[]): ConditionValue | undefined {
  const away = fresh.filter(({ report }) => report?.part?.database?.problem !== undefined);
  const [first] = away.sort((one, other) => (one.pod.name < other.pod.name ? -1 : 1));
  if (first === undefined) return undefined;
  const others = away.length > 1 ? ` and ${away.length - 1} more` : "";
  const message = `At the pod ${first.pod.name}${others}: ${first.report?.part?.database?.problem}`;
  return { status: "False", reason: "DatabaseAway", message };
}

function databasesDiffer(fresh: readonly SelectedPod<QueueReport>[]): ConditionValue | undefined {
  const byQueue = Map.groupBy(fresh, ({ report }) => report?.part?.database?.queueId ?? 0);
  byQueue.delete(0);
  if (byQueue.size < 2) return undefined;
  const pods = [...byQueue.values()].map((all) => all.map(({ pod }) => pod.name).sort()[0]).sort();
  const message =
    `The pods ${pods.slice(0, 2).join(" and ")} use different databases, and workers serve only ` +
    "one of them. Give all pods of the Demand the same spillway.dev/postgres-secret.";
  return { status: "False", reason: "DatabaseAway", message };
}
