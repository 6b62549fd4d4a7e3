/** The chart and the example in the cluster of this run. */
import { join } from "node:path";
import { top } from "../tidy/tree.ts";
import { helm, kubectl, systemNamespace } from "./pod-cluster.ts";

/** Folder that the second quick start applies. */
export const exampleFolder = join(top, "examples/thumbnails/kubernetes");

const release = "spillway";

/** Installs the chart, or upgrades what is there, and waits until the operator is ready. */
export function installChart(values: readonly string[] = [], sources = top): void {
  helm(chartArguments(values, sources), { timeoutMs: 120_000 });
}

/** Arguments of helm for that. What is not in `values` is as the chart has it. */
export function chartArguments(values: readonly string[], sources = top): string[] {
  const set = values.flatMap((it) => ["--set", it]);
  const where = ["-n", systemNamespace, "--create-namespace"];
  const chart = join(sources, "helm/spillway");
  const args = ["upgrade", "--install", release, chart, ...where, ...set];
  return [...args, "--reset-values", "--wait", "--timeout", "100s"];
}

/** Takes the chart away, if it is there; resources and definitions stay. */
export function uninstallChart(): void {
  if (!helm(["list", "-n", systemNamespace, "-q"]).split("\n").includes(release)) return;
  helm(["uninstall", release, "-n", systemNamespace, "--wait", "--timeout", "100s"]);
}

/** Takes away what earlier files left: `spillway check` tells of every namespace. */
export function removeResources(): void {
  if (kubectl(["get", "crd", "demands.spillway.dev", "--ignore-not-found"]) === "") return;
  kubectl(["delete", "demands,capabilities,sessiontiers", "--all", "--all-namespaces"]);
}

/**
 * Makes a namespace that opted in, under Pod Security `restricted`. One of an earlier run goes
 * first.
 */
export function optedInNamespace(name: string): void {
  kubectl(["delete", "namespace", name, "--ignore-not-found", "--wait", "--timeout=100s"]);
  kubectl(["create", "namespace", name]);
  const labels = ["spillway.dev/inject=true", "pod-security.kubernetes.io/enforce=restricted"];
  kubectl(["label", "namespace", name, ...labels]);
}

/** Applies the example to a namespace and waits until its pods are ready. */
export function installExample(namespace: string): void {
  optedInNamespace(namespace);
  kubectl(["-n", namespace, "apply", "-f", exampleFolder]);
  rolledOut(namespace, ["web", "worker"]);
}

/** Waits until Deployments have the replicas that they should. */
export function rolledOut(namespace: string, deployments: readonly string[]): void {
  for (const it of deployments) {
    kubectl(["-n", namespace, "rollout", "status", `deployment/${it}`, "--timeout=100s"]);
  }
}
