import { homedir } from "node:os";
import { join } from "node:path";

/** The scripts that build and run a cluster. Their README explains them. */
export const clusterScripts = join(import.meta.dirname, "scripts");

/** The minor version of Kubernetes. The scripts build 1.36, download 1.34, and refuse others. */
export const kubernetesVersion = process.env["KUBERNETES"] || "1.36";

/** Where the scripts cache programs and images between runs. `env.sh` has the same rule. */
export const clusterCache =
  (process.env["SPILLWAY_CLUSTER_CACHE"] ?? join(homedir(), ".cache/spillway-cluster")) +
  (kubernetesVersion === "1.36" ? "" : `-${kubernetesVersion}`);

/** The folder of the programs that they build: `kube-apiserver`, `kubectl`, `helm`, …. */
export const clusterPrograms = join(clusterCache, "bin");
