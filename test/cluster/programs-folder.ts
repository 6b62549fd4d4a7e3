import { homedir } from "node:os";
import { join } from "node:path";

/** The scripts that build and run a cluster. Their README explains them. */
export const clusterScripts = join(import.meta.dirname, "scripts");

/** Where the scripts cache programs and images between runs. */
export const clusterCache =
  process.env["SPILLWAY_CLUSTER_CACHE"] ?? join(homedir(), ".cache/spillway-cluster");

/** The folder of the programs that they build: `kube-apiserver`, `kubectl`, `helm`, …. */
export const clusterPrograms = join(clusterCache, "bin");
