/** Finds invalid Spillway labels and annotations that admission has let through. No I/O. */
import {
  type Format,
  controlledPodLabels,
  namespaceLabels,
  optedIn,
  podAnnotations,
} from "../../../operator/injection/index.ts";
import { labels } from "../../../operator/manifests/index.ts";
import type { ApiObject } from "../../../operator/kubernetes/index.ts";
import { nearestName } from "../../../resources/index.ts";
import { bad, type CheckLine, good } from "./check-line.ts";

/** The maximum number of findings in one line. */
const maxListed = 10;

const prefix = `${labels.inject.split("/", 1)[0] ?? ""}/`;

type Formats = Readonly<Record<string, Format>>;

/** The keys that a kind of object may have. */
interface KnownKeys {
  readonly labels: Formats;
  readonly annotations: Formats;
}

/** Finds unknown keys and invalid values on pods. */
export function checkPodMetadata(pods: readonly ApiObject[]): CheckLine {
  const subject = "annotations";
  const known = { labels: controlledPodLabels, annotations: podAnnotations };
  const wrong = pods.flatMap((pod) => invalidKeys(pod, known));
  if (wrong.length === 0) return good(subject, `all labels and annotations of ${prefix} are known`);
  return bad(subject, `${formatList(wrong)}.`);
}

/**
 * Finds unknown keys and invalid values on namespaces, and namespaces that opted in but are not
 * watched.
 * @param watchNamespaces The operator's list. An empty list means all.
 */
export function checkNamespaces(
  namespaces: readonly ApiObject[],
  watchNamespaces: readonly string[],
): CheckLine {
  const subject = "namespaces";
  const wrong = namespaces.flatMap((it) =>
    invalidKeys(it, { labels: namespaceLabels, annotations: {} }),
  );
  const isWatched = ({ metadata }: ApiObject): boolean =>
    watchNamespaces.length === 0 || watchNamespaces.includes(metadata.name);
  const optedInNamespaces = namespaces.filter(optedIn);
  const unwatched = optedInNamespaces
    .filter((it) => !isWatched(it))
    .map(
      ({ metadata }) =>
        `${metadata.name} should get sidecars, but is not in the chart's watchNamespaces`,
    );
  const all = [...wrong, ...unwatched];
  if (all.length > 0) return bad(subject, `${formatList(all)}.`);
  return good(subject, `${optedInNamespaces.length} with the label for sidecars`);
}

function invalidKeys(object: ApiObject, known: KnownKeys): string[] {
  const { metadata } = object;
  const { name, namespace } = metadata;
  const owner = namespace === undefined ? name : `${namespace}/${name}`;
  const names = [...Object.keys(known.labels), ...Object.keys(known.annotations)];
  return (["labels", "annotations"] as const).flatMap((kind) =>
    Object.entries(metadata[kind] ?? {})
      .filter(([key]) => key.startsWith(prefix))
      .flatMap(([key, value]) => {
        const format = new Map(Object.entries(known[kind])).get(key);
        if (format === undefined) return [`${describeUnknownKey(key, kind, names)} (on ${owner})`];
        if (format.matches(value)) return [];
        return [
          `${key} has the invalid value "${value}" (on ${owner}). Write ${format.description}`,
        ];
      }),
  );
}

function describeUnknownKey(key: string, kind: keyof KnownKeys, names: readonly string[]): string {
  const singular = kind.slice(0, -1);
  const near = nearestName(key, names);
  if (near === key) return `${key} is not a valid ${singular}`;
  return `${key} is not known${near === undefined ? "" : `, did you mean ${near}?`}`;
}

function formatList(all: readonly string[]): string {
  const more = all.length > maxListed ? `; and ${all.length - maxListed} more` : "";
  return `${all.slice(0, maxListed).join("; ")}${more}`;
}
