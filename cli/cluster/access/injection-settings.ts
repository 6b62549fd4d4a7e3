import type { KubeconfigOptions } from "../../../operator/kubernetes/index.ts";
import { ownObjects } from "../../../operator/manifests/index.ts";
import { ClusterAccess } from "./cluster-access.ts";
import { ClusterError } from "../cluster-error.ts";
import { types } from "../resources.ts";

/**
 * Reads the injection settings from the cluster.
 * @throws {ClusterError} `NO_SETTINGS` if they do not exist, or an error of the connection.
 */
export async function readInjectionSettings(
  kubeconfig: KubeconfigOptions,
  operatorNamespace: string,
): Promise<Readonly<Record<string, string>>> {
  const access = await ClusterAccess.open(kubeconfig);
  try {
    const key = { namespace: operatorNamespace, name: ownObjects.injection };
    const found = await access.find(types.configMaps, key);
    if (found !== undefined) return found.data ?? {};
    throw new ClusterError("NO_SETTINGS", {
      text: `there is no ConfigMap ${ownObjects.injection} in namespace ${operatorNamespace}`,
      remedy: "Set the operator's namespace with --operator-namespace, or install the chart.",
    });
  } finally {
    await access.close();
  }
}
