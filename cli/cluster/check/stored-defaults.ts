/**
 * Finds harmful defaults that an earlier CRD has stored in resources. They look like the user's
 * choice, so they stay in effect until a patch removes them. No I/O.
 */
import { apiGroup, impliedSharing } from "../../../resources/index.ts";
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import { shellWord } from "../../printable.ts";
import type { OwnResource } from "../resources.ts";
import type { CheckLine } from "./check-line.ts";
import type { FoundResource } from "./resource-checks.ts";

type Path = readonly string[];

interface FormerDefaults {
  readonly kind: FoundResource["kind"];
  readonly isAffected: (object: OwnResource) => boolean;
  readonly values: readonly (readonly [Path, string | number])[];
  /** What they do, as a clause. */
  readonly harm: string;
}

const formerDefaults: readonly FormerDefaults[] = [
  {
    kind: "Demand",
    isAffected: ({ spec }) => spec?.store === "Memory",
    values: [
      [["spec", "retention", "maxJobs"], 10_000],
      [["spec", "retention", "keys", "maxJobs"], 100_000],
    ],
    harm: "drop outcomes and idempotency keys before their age",
  },
  {
    kind: "SessionTier",
    isAffected: ({ spec }) => propertyOf(spec, "redis") !== undefined,
    values: [[["spec", "ttl", "idle"], "30m"]],
    harm: "end a Redis key without a TTL when it is not used",
  },
];

/** Returns a warning, and a line with the command for each resource that has such a default. */
export function checkStoredDefaults(found: readonly FoundResource[]): CheckLine[] {
  return formerDefaults.flatMap(({ kind, isAffected, values, harm }) => {
    const commands = found.flatMap((resource) => {
      const { object } = resource;
      if (resource.kind !== kind || !isAffected(object)) return [];
      const paths = values
        .filter(([path, value]) => valueAt(object, path) === value && !isChosen(object, path))
        .map(([path]) => path);
      return paths.length === 0 ? [] : patchCommand(resource, paths);
    });
    if (commands.length === 0) return [];
    const warning =
      `an earlier release has stored its defaults in each ${kind} below, and they ${harm}. ` +
      "Unless its manifest sets these values, remove them:";
    return [warning, ...commands].map(
      (text): CheckLine => ({ status: "warning", subject: "stored defaults", text }),
    );
  });
}

/** Names the tiers that an earlier default has left unshared, and how to share them. */
export function checkUnsharedTiers(found: readonly FoundResource[]): CheckLine[] {
  const commands = found
    .filter(({ kind, object }) => kind === "SessionTier" && impliedSharing(object) === "perPod")
    .map(({ object }) => {
      const read = ["get", `sessiontier.${apiGroup}`, object.metadata.name, "-o", "yaml"];
      const steps = [read, ["replace", "--force", "-f", "-"]];
      return steps.map((words) => kubectl(object, words)).join(" | ");
    });
  if (commands.length === 0) return [];
  const warning =
    "in each SessionTier below, every pod has its own sessions, so a revocation counts in one pod " +
    "only. If you want that, add `perPod: true` to its spec. To share the sessions, create the tier " +
    "again, which signs everybody out once:";
  return [warning, ...commands].map(
    (text): CheckLine => ({ status: "warning", subject: "unshared sessions", text }),
  );
}

/**
 * Only an apply proves that a manifest has a field. The manager of a create or an update, such as
 * Helm 3, also owns the defaults that the API server has filled in.
 */
function isChosen({ metadata }: OwnResource, path: Path): boolean {
  const owned = path.map((name) => `f:${name}`);
  const isApplied = metadata.managedFields?.some(
    ({ operation, fieldsV1 }) => operation === "Apply" && valueAt(fieldsV1, owned) !== undefined,
  );
  if (isApplied === true) return true;
  const manifest = metadata.annotations?.["kubectl.kubernetes.io/last-applied-configuration"];
  try {
    return valueAt(JSON.parse(manifest ?? "{}"), path) !== undefined;
  } catch {
    return false;
  }
}

function valueAt(value: unknown, path: Path): unknown {
  return path.reduce<unknown>(propertyOf, value);
}

function patchCommand({ kind, object }: FoundResource, paths: readonly Path[]): string {
  const target = [`${kind.toLowerCase()}.${apiGroup}`, object.metadata.name];
  const patch = JSON.stringify(removalOf(paths));
  return kubectl(object, ["patch", ...target, "--type", "merge", "-p", patch]);
}

/** A command for the cluster and the namespace of an object. */
function kubectl({ metadata }: OwnResource, words: readonly string[]): string {
  return ["kubectl", "-n", metadata.namespace ?? "", ...words].map(shellWord).join(" ");
}

/** A merge patch (RFC 7386) that removes these fields, whether or not they still exist. */
function removalOf(paths: readonly Path[]): object | null {
  if (paths.some((path) => path.length === 0)) return null;
  const groups = [...Map.groupBy(paths, ([name = ""]) => name)];
  return Object.fromEntries(
    groups.map(([name, below]) => [name, removalOf(below.map((path) => path.slice(1)))]),
  );
}
