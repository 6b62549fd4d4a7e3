/**
 * Checks that a new pod really gets a sidecar, by creating one as a dry run. The API server runs
 * its whole admission chain and stores nothing. This finds what the manifests do not show: an
 * unreachable webhook, missing settings, a quota or a policy that refuses the sidecar.
 */
import { hasSidecar, excludedNamespaces, optedIn } from "../../../operator/injection/index.ts";
import { ApiError, type ApiObject } from "../../../operator/kubernetes/index.ts";
import { labels } from "../../../operator/manifests/index.ts";
import { apiGroup } from "../../../resources/index.ts";
import { type CheckLine, good } from "./check-line.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { isMissingPermission } from "../cluster-error.ts";
import { parseInjectionConfig } from "./injection-checks.ts";
import { type ConfigMap, types } from "../resources.ts";

export interface DryRunScope {
  /** The only namespace to try. Without it, those with the label for sidecars are tried. */
  readonly namespace: string | undefined;
  readonly operatorNamespace: string;
  /** The injection ConfigMap, or undefined if the user may not read it. */
  readonly config: ConfigMap | undefined;
}

type Access = Pick<ClusterAccess, "list" | "dryRun">;

/** The result in one namespace. */
interface Trial {
  readonly namespace: string;
  readonly status: CheckLine["status"];
  /** Why it is not ok, as one or more sentences. */
  readonly problem: string;
}

const subject = "new pods";
/** Each namespace takes one or two requests. */
const maxNamespaces = 20;
const maxMessageLength = 1_000;

/** Returns one line, or none if the installation adds no sidecars. */
export async function checkDryRun(access: Access, scope: DryRunScope): Promise<CheckLine[]> {
  const { mode, watchNamespaces } = parseInjectionConfig(scope.config);
  if (mode === "none") return [];
  const isServed = (name: string): boolean =>
    !excludedNamespaces(scope.operatorNamespace).includes(name) &&
    (watchNamespaces.length === 0 || watchNamespaces.includes(name));
  const wanted = scope.namespace === undefined ? await labelled(access) : [scope.namespace];
  let names = wanted.filter(isServed);
  if (names.length === 0 && scope.namespace === undefined) {
    // A pod can ask for a sidecar with its own label, in any namespace that the operator watches.
    names = ["default", ...watchNamespaces].filter(isServed).slice(0, 1);
  }
  if (names.length === 0) {
    const text = `none was tried: Spillway adds no sidecars in ${scope.namespace ?? "default"}. Name another namespace with -n.`;
    return [{ status: "skipped", subject, text }];
  }
  const image = scope.config?.data?.["image"] ?? "spillway-sidecar";
  const tried = names.slice(0, maxNamespaces);
  const trials = await Promise.all(tried.map((it) => tryIn(access, it, image)));
  return [lineOf(trials, names.length - tried.length)];
}

async function labelled(access: Access): Promise<string[]> {
  const all: readonly ApiObject[] = (await access.list(types.namespaces, {})) ?? [];
  const open = all.filter((it) => optedIn(it) && it.metadata.deletionTimestamp === undefined);
  return open.map(({ metadata }) => metadata.name).sort();
}

function lineOf(trials: readonly Trial[], untriedCount: number): CheckLine {
  const namesOf = (some: readonly Trial[]): string => some.map((it) => it.namespace).join(", ");
  const rest = untriedCount === 0 ? "" : ` (${untriedCount} more namespaces: try them with -n)`;
  for (const status of ["bad", "skipped"] as const) {
    const [first, ...others] = trials.filter((it) => it.status === status);
    if (first === undefined) continue;
    const also = others.length === 0 ? "" : ` The dry run also failed in ${namesOf(others)}.`;
    const text = `in namespace ${first.namespace}, ${first.problem}${also}${rest}`;
    return { status, subject, text };
  }
  return good(subject, `get a sidecar in a dry run in ${namesOf(trials)}${rest}`);
}

async function tryIn(access: Access, namespace: string, image: string): Promise<Trial> {
  const create = (inject: "true" | "false") =>
    access.dryRun(types.pods, trialPod({ namespace, image, inject }));
  const created = await create("true");
  if (!(created instanceof ApiError)) {
    if (hasSidecar(created)) return { namespace, status: "ok", problem: "" };
    const problem =
      "a pod that asks for a sidecar gets none. Wait a few seconds if the chart is new, or apply it again with helm upgrade.";
    return { namespace, status: "bad", problem };
  }
  const refusal = `${created.message.slice(0, maxMessageLength).replace(/\.?\s*$/, "")}.`;
  if (isMissingPermission(created)) {
    return {
      namespace,
      status: "skipped",
      problem: "you may not create pods, so none was tried.",
    };
  }
  // If the same pod without a sidecar is refused too, a rule of the cluster may dislike the trial
  // pod itself, and nothing is known about the user's pods.
  const isOurs = created.message.includes(`.${apiGroup}`);
  if (!isOurs && (await create("false")) instanceof ApiError) {
    const problem = `the trial pod is refused with and without a sidecar: ${refusal}`;
    return { namespace, status: "skipped", problem };
  }
  const problem = `a pod that asks for a sidecar is refused: ${refusal} Remove this cause, or no such pod can start.`;
  return { namespace, status: "bad", problem };
}

/** A pod that passes the Pod Security level `restricted`, and quotas that ask for limits. */
function trialPod({ namespace, image, inject }: Record<"namespace" | "image" | "inject", string>) {
  const amounts = { cpu: "100m", memory: "64Mi" };
  const container = {
    name: "trial",
    image,
    resources: { requests: amounts, limits: amounts },
    securityContext: {
      allowPrivilegeEscalation: false,
      capabilities: { drop: ["ALL"] },
      readOnlyRootFilesystem: true,
      runAsNonRoot: true,
      seccompProfile: { type: "RuntimeDefault" },
    },
  };
  const metadata = { namespace, name: "spillway-check", labels: { [labels.inject]: inject } };
  return { metadata, spec: { initContainers: [], containers: [container] } };
}
