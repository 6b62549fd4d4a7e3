import type { Command } from "commander";
import { ClusterNamespace } from "./cluster/index.ts";
import type { SidecarEndpoint } from "./inspect/index.ts";
import { folderEndpoints } from "./up/index.ts";
import {
  addKubeconfigOptions,
  type ClusterFlags,
  kubeconfigOf,
  parseNamespace,
} from "./commands/cluster-flags.ts";
import { isNodeFile } from "./run/node-file.ts";
import { nodeEndpoint } from "./run/node-status.ts";
import type { HostEnvironment } from "./host-environment.ts";

/** The target of a command: a local folder, the file of a node, or a namespace of a cluster. */
export type Target =
  | { readonly kind: "folder"; readonly folder: string }
  | { readonly kind: "node"; readonly file: string }
  | {
      readonly kind: "cluster";
      readonly namespace: string;
      readonly kubeconfig: { readonly path?: string; readonly context?: string };
    };

export const folderHelp = "folder with manifests, .proto files and apps.yaml";

/** Adds the options that select a namespace instead of a folder. */
export function addTargetOptions(command: Command): Command {
  const withNamespace = command.option(
    "-n, --namespace <name>",
    "namespace of a cluster, instead of a folder",
    parseNamespace,
  );
  const fileHelp =
    "\nInstead of a folder, you may name the file of a node that `spillway run` runs.";
  return addKubeconfigOptions(withNamespace).addHelpText("after", fileHelp);
}

/**
 * Takes the folder from the front of the arguments, unless `-n` is given. If the number of
 * arguments is wrong, the command exits with its usage.
 * @param rest The names of the arguments that must follow.
 * @returns The target and the remaining arguments.
 */
export function takeTarget(
  command: Command,
  args: readonly string[],
  rest: readonly string[],
): { readonly target: Target; readonly args: readonly string[] } {
  const { namespace, ...flags } = command.opts<ClusterFlags>();
  const expected = [...(namespace === undefined ? ["FOLDER (or -n NAMESPACE)"] : []), ...rest];
  if (args.length !== expected.length) {
    const given = `${String(args.length)} ${args.length === 1 ? "argument" : "arguments"}`;
    command.error(`error: ${given} given, expected ${expected.join(" ") || "none"}`);
  }
  if (namespace !== undefined) {
    return { target: { kind: "cluster", namespace, kubeconfig: kubeconfigOf(flags) }, args };
  }
  const [folder = "", ...others] = args;
  if (isNodeFile(folder)) return { target: { kind: "node", file: folder }, args: others };
  return { target: { kind: "folder", folder }, args: others };
}

/**
 * Calls `act` with the sidecars of a target.
 * @param demand In a cluster, selects the sidecars that should have its queue. By default, all.
 */
export async function withEndpoints<T>(
  { target, demand }: { readonly target: Target; readonly demand?: string },
  host: HostEnvironment,
  act: (endpoints: readonly SidecarEndpoint[]) => Promise<T>,
): Promise<T> {
  if (target.kind === "folder") return act(folderEndpoints(target.folder, host));
  if (target.kind === "node") return act([await nodeEndpoint(target.file, host.ownCommand)]);
  return withNamespace(target, async (namespace) =>
    act(await (demand === undefined ? namespace.endpoints() : namespace.endpointsOfDemand(demand))),
  );
}

/** Opens a namespace, calls `act`, and closes the connections. */
export async function withNamespace<T>(
  target: Extract<Target, { readonly kind: "cluster" }>,
  act: (namespace: ClusterNamespace) => Promise<T>,
): Promise<T> {
  const namespace = await ClusterNamespace.open(target);
  try {
    return await act(namespace);
  } finally {
    await namespace.close();
  }
}
