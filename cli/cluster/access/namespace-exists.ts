import type { ClusterAccess } from "./cluster-access.ts";
import { ClusterError } from "../cluster-error.ts";
import { types } from "../resources.ts";

/**
 * Throws if a namespace does not exist. It passes if the user may not read namespaces, which is
 * common for users of a single namespace.
 * @throws {ClusterError} `NO_NAMESPACE`.
 */
export async function assertNamespaceExists(access: ClusterAccess, name: string): Promise<void> {
  if (!(await isMissing(access, name))) return;
  throw new ClusterError("NO_NAMESPACE", {
    text: `there is no namespace ${name}`,
    remedy: "To see the existing ones: kubectl get namespaces",
  }).aimedAt(access.kubeconfig);
}

async function isMissing(access: ClusterAccess, name: string): Promise<boolean> {
  try {
    return (await access.find(types.namespaces, { name })) === undefined;
  } catch (error) {
    if (error instanceof ClusterError && error.code === "FORBIDDEN") return false;
    throw error;
  }
}
