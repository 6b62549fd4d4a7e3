/**
 * The command's view of a cluster: the sidecars of a namespace through port forwards, its
 * resources, and the health of the installation.
 *
 * Invariant: this module stores nothing in the cluster, and has only the permissions of the user's
 * kubeconfig. Imported by `cli`.
 */
export { type CheckLine, formatCheckLines } from "./check/check-line.ts";
export { ClusterError, type ClusterErrorCode } from "./cluster-error.ts";
export {
  ClusterNamespace,
  type ListedNamespace,
  type NamespaceOptions,
} from "./cluster-namespace.ts";
export {
  clusterSections,
  clusterStatus,
  type ClusterStatus,
  whyUnreachable,
} from "./status/cluster-status.ts";
export { defaultOperatorNamespace } from "./status/operator-lease.ts";
export { isPodOfDemand } from "./status/demand-pods.ts";
export { readInjectionSettings } from "./access/injection-settings.ts";
export { maxQueriedPods } from "./access/query-pods.ts";
export { hasFinished } from "./resources.ts";
export { type CheckOptions, runChecks } from "./check/run-checks.ts";
export { aimed } from "./aimed-commands.ts";
