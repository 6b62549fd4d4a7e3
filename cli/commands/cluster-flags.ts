/** The flags that select a cluster, a kubeconfig context and a namespace. */
import { type Command, InvalidArgumentError } from "commander";
import { defaultOperatorNamespace } from "../cluster/index.ts";

export interface ClusterFlags {
  readonly namespace?: string;
  readonly kubeconfig?: string;
  readonly context?: string;
}

/** Adds `--kubeconfig` and `--context`. */
export function addKubeconfigOptions(command: Command): Command {
  return command
    .option("--kubeconfig <file>", "kubeconfig (default: KUBECONFIG or ~/.kube/config)")
    .option("--context <name>", "context of the kubeconfig (default: the current one)");
}

/** Adds `--operator-namespace`. */
export function addOperatorNamespaceOption(command: Command): Command {
  return command.option(
    "--operator-namespace <name>",
    "namespace of the operator",
    parseNamespace,
    defaultOperatorNamespace,
  );
}

/**
 * Parses `-n NAMESPACE`.
 * @throws {InvalidArgumentError}
 */
export function parseNamespace(text: string): string {
  if (/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/.test(text)) return text;
  throw new InvalidArgumentError("Write the name of a namespace.");
}

export function kubeconfigOf({ kubeconfig, context }: Omit<ClusterFlags, "namespace">): {
  readonly path?: string;
  readonly context?: string;
} {
  return {
    path: kubeconfig,
    context,
  };
}
