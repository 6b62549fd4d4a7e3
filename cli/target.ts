import type { Command } from "commander";
import { ClusterNamespace } from "./cluster/index.ts";
import type { Place } from "./inspect/index.ts";
import { placesOf } from "./up/index.ts";
import {
  addKubeconfigOptions,
  type ClusterFlags,
  kubeconfigOf,
  parseNamespace,
} from "./cluster-flags.ts";
import type { Surroundings } from "./surroundings.ts";

/** What a command operates on: a local folder, or a namespace of a cluster. */
export type Target =
  | { readonly kind: "folder"; readonly folder: string }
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
  return addKubeconfigOptions(withNamespace);
}

/**
 * Takes the folder from the front of the arguments, unless `-n` is given. If the number of
 * arguments is wrong, the command exits with its usage.
 * @param rest The names of the arguments that must follow.
 * @returns The target and the remaining arguments.
 */
export function takeTarget(
  command: Command,
  words: readonly string[],
  rest: readonly string[],
): { readonly target: Target; readonly words: readonly string[] } {
  const { namespace, ...flags } = command.opts<ClusterFlags>();
  const expected = [...(namespace === undefined ? ["FOLDER (or -n NAMESPACE)"] : []), ...rest];
  if (words.length !== expected.length) {
    const given = `${String(words.length)} ${words.length === 1 ? "argument" : "arguments"}`;
    command.error(`error: ${given} given, expected ${expected.join(" ") || "none"}`);
  }
  if (namespace !== undefined) {
    return { target: { kind: "cluster", namespace, kubeconfig: kubeconfigOf(flags) }, words };
  }
  const [folder = "", ...others] = words;
  return { target: { kind: "folder", folder }, words: others };
}

/**
 * Calls `act` with the sidecars of a target.
 * @param demand In a cluster, selects the sidecars that should have its queue. By default, all.
 */
export async function withPlaces<T>(
  { target, demand }: { readonly target: Target; readonly demand?: string },
  surroundings: Surroundings,
  act: (places: readonly Place[]) => Promise<T>,
): Promise<T> {
  if (target.kind === "folder") return act(placesOf(target.folder, surroundings));
  return withNamespace(target, async (namespace) =>
    act(await (demand === undefined ? namespace.places() : namespace.placesOfDemand(demand))),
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
