/** Finds the operator's Lease for commands that are not told the operator's namespace. */
import type { Lease } from "../../../operator/kubernetes/index.ts";
import { ownObjects } from "../../../operator/manifests/index.ts";
import type { ClusterAccess } from "../access/cluster-access.ts";
import { isForbidden } from "../cluster-error.ts";
import { types } from "../resources.ts";

/** Where the chart is installed, unless its user chooses otherwise. */
export const defaultOperatorNamespace = "spillway-system";

/**
 * A user who may not search all namespaces may still read the Lease in the usual one.
 * @returns undefined if the cluster has none.
 * @throws {ClusterError} `FORBIDDEN`, among others.
 */
export async function findOperatorLease(
  access: Pick<ClusterAccess, "find" | "list">,
): Promise<Lease | undefined> {
  const name = ownObjects.lease;
  try {
    const all = await access.list(types.leases, { fieldSelector: `metadata.name=${name}` });
    // An earlier installation in another namespace may have left its own behind.
    const renewed = ({ spec }: Lease): string => spec?.renewTime ?? "";
    return all?.toSorted((left, right) => renewed(left).localeCompare(renewed(right))).at(-1);
  } catch (error) {
    if (!isForbidden(error)) throw error;
    const usual = await access.find(types.leases, { namespace: defaultOperatorNamespace, name });
    if (usual === undefined) throw error;
    return usual;
  }
}
