/** The problems of a namespace that only objects besides its pods and resources show. */
import { type Problem, problem } from "../../inspect/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { checkLeader } from "../check/checks.ts";
import { isForbidden } from "../cluster-error.ts";
import type { Pod } from "../resources.ts";
import { findOperatorLease } from "./operator-lease.ts";
import { refusedWorkloads } from "./refused-workloads.ts";

export interface Findings {
  readonly problems: readonly Problem[];
  /** Sentences about what the user may not read. That is no problem of the namespace. */
  readonly notChecked: readonly string[];
}

/** @throws {ClusterError} But never `FORBIDDEN`. */
export async function outsideFindings(
  access: Pick<ClusterAccess, "find" | "list">,
  scope: { readonly namespace: string; readonly pods: readonly Pod[]; readonly nowEpochMs: number },
): Promise<Findings> {
  const all = await Promise.all([
    unlessForbidden("an operator leads", () => leaderProblems(access, scope.nowEpochMs)),
    unlessForbidden("pods were refused", async () =>
      (await refusedWorkloads(access, scope)).map((text) => problem("PODS_REFUSED", text)),
    ),
  ]);
  return {
    problems: all.flatMap(({ problems }) => problems),
    notChecked: all.flatMap(({ notChecked }) => notChecked),
  };
}

async function leaderProblems(
  access: Pick<ClusterAccess, "find" | "list">,
  nowEpochMs: number,
): Promise<Problem[]> {
  const lease = await findOperatorLease(access);
  const namespace = lease?.metadata.namespace ?? "";
  if (checkLeader(lease, namespace, nowEpochMs).status === "ok") return [];
  const remedy = lease ? `kubectl get pods -n ${namespace} shows why` : "Install the chart";
  const text =
    "No operator leads, so conditions and stored counts are old, nothing is scaled, and no " +
    `queue in memory can fail over. ${remedy}`;
  return [problem("NO_OPERATOR", text)];
}

async function unlessForbidden(whether: string, find: () => Promise<Problem[]>): Promise<Findings> {
  try {
    return { problems: await find(), notChecked: [] };
  } catch (error) {
    if (!isForbidden(error)) throw error;
    return { problems: [], notChecked: [`It is not known whether ${whether}: ${error.text}.`] };
  }
}
