/** Reads the file of `spillway run`, and the manifests that it names. */
import { readFileSync, statSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import {
  check,
  type Demand,
  type NodeFile,
  schemas,
  selects,
  type Selector,
  type SessionTier,
  sidecarResource,
} from "../../resources/index.ts";
import { errorMessage } from "../../runtime/error-message.ts";
import type { StandaloneNode } from "../../sidecar/process/standalone.ts";
import type { HostEnvironment } from "../host-environment.ts";
import {
  databaseProblems,
  fieldProblem,
  loadManifests,
  LocalError,
  type LocatedDocument,
  parseLocatedDocuments,
  postgresFilesAt,
  type Problem,
  problemOf,
  redisProblems,
  sqsProblems,
  selectedWork,
} from "../up/index.ts";

export interface LocatedNode {
  /** Its paths are usable from the working directory. */
  readonly node: NodeFile;
  readonly document: LocatedDocument;
}

export interface LoadedNode extends StandaloneNode {
  /** The Demands that select it. */
  readonly demands: readonly Demand[];
}

/** Whether the argument of a command names the file of a node, and not a folder. */
export function isNodeFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}

/** @throws {LocalError} `NODE_FILE_INVALID`, with the line and the field. */
export function readNodeFile(file: string): LocatedNode {
  const parsed = parseLocatedDocuments(file, readText(file));
  if (!parsed.ok) throw invalid(parsed.problem);
  const [document, second] = parsed.documents;
  if (document === undefined || second !== undefined) {
    const text = `must have one document (it has ${String(parsed.documents.length)})`;
    throw invalid({ file, text, remedy: "Put the manifests into files of their own." });
  }
  const checked = check(schemas.node, document.value);
  if (!checked.ok) throw invalid(...checked.refusals.map((it) => problemOf(document, it)));
  const { credentials, folder, manifests, postgres } = checked.value;
  const at = (path: string): string => (isAbsolute(path) ? path : join(dirname(file), path));
  const node = {
    ...checked.value,
    folder: resolve(at(folder)),
    manifests: at(manifests),
    postgres: postgres && postgresFilesAt(dirname(file), postgres),
    credentials: {
      certificateFile: at(credentials.certificateFile),
      privateKeyFile: at(credentials.privateKeyFile),
      caFile: credentials.caFile && at(credentials.caFile),
    },
  };
  return { node, document };
}

/** @throws {LocalError} if the file or a manifest is invalid, or a role has nothing to do. */
export async function loadNode(
  file: string,
  environment: HostEnvironment["environment"],
): Promise<LoadedNode> {
  const { node, document } = readNodeFile(file);
  const manifests = await loadManifests(node.manifests, environment);
  const isSidecar = node.roles.includes("sidecar");
  const isSelected = (selector: Selector): boolean =>
    isSidecar && selects(selector, node.labels ?? {});
  const work = selectedWork(manifests, isSelected);
  const specs = manifests.tiers.map(({ resource }) => resource);
  const hasWork =
    work.resources.length > 0 || specs.some(({ spec }) => isSelected(spec.front.selector));
  const problems = node.roles.flatMap((role, index) => {
    const isUsed =
      role === "sidecar" ? hasWork : specs.some(({ spec }) => spec.relief !== undefined);
    return isUsed ? [] : fieldProblem(document, ["roles", index], unusedRole(role, node));
  });
  if (isSidecar) {
    const program = { name: node.name, labels: node.labels ?? {} };
    problems.push(...redisProblems(manifests, program), ...sqsProblems(manifests, program));
  }
  problems.push(...databaseProblems(work.demands, node.postgres));
  if (problems.length > 0) throw invalid(...problems);
  const tiers = specs.flatMap((it) => tierResource(it, node, isSelected(it.spec.front.selector)));
  return {
    ...node,
    resources: [...work.resources, ...tiers],
    descriptorSets: work.descriptorSets,
    demands: work.demands.map(({ resource }) => resource),
    sockets: isSidecar ? ["app", "redis", "ops"] : ["ops"],
  };
}

function tierResource(tier: SessionTier, { roles, zone }: NodeFile, front: boolean) {
  const { name } = tier.metadata;
  if (tier.spec.relief === undefined) return front ? [sidecarResource(tier, { name })] : [];
  const relief = roles.includes("relief");
  const relay = roles.includes("relay");
  const { certificates = { fronts: ["*"], relief: ["*"], relays: ["*"] } } = tier.spec;
  const ring = { front, relief, relay, zone, certificates };
  return front || relief || relay ? [sidecarResource(tier, { name, ring })] : [];
}

function unusedRole(role: NodeFile["roles"][number], { manifests }: NodeFile) {
  if (role === "sidecar") {
    return {
      problem: `is sidecar, but no manifest in "${manifests}" selects this node`,
      remedy: "Write `labels` that a selector matches, or correct `manifests`.",
    };
  }
  return {
    problem: `is ${role}, but "${manifests}" has no shared SessionTier`,
    remedy: "Add one, or correct `manifests`.",
  };
}

function readText(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    const text = `cannot be read: ${errorMessage(error)}`;
    throw invalid({ file, text, remedy: "Name the YAML file of a node." });
  }
}

function invalid(...problems: Problem[]): LocalError {
  return new LocalError("NODE_FILE_INVALID", problems);
}
