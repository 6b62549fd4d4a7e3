/** Finds invalid Spillway labels and annotations that admission has let through. No I/O. */
import {
  type Form,
  madePodLabels,
  namespaceLabels,
  optedIn,
  podAnnotations,
} from "../../operator/injection/index.ts";
import { labels } from "../../operator/manifests/index.ts";
import type { ApiObject } from "../../operator/kubernetes/index.ts";
import { nearestName } from "../../resources/index.ts";
import { bad, type CheckLine, good } from "./check-line.ts";

/** The maximum number of findings in one line. */
const maxTold = 10;

const prefix = `${labels.inject.split("/", 1)[0] ?? ""}/`;

type Forms = Readonly<Record<string, Form>>;

/** The keys that a kind of object may have. */
interface Known {
  readonly labels: Forms;
  readonly annotations: Forms;
}

/** Finds unknown keys and invalid values on pods. */
export function checkWords(pods: readonly ApiObject[]): CheckLine {
  const subject = "annotations";
  const known = { labels: madePodLabels, annotations: podAnnotations };
  const wrong = pods.flatMap((pod) => wrongMarks(pod, known));
  if (wrong.length === 0) return good(subject, `all labels and annotations of ${prefix} are known`);
  return bad(subject, `${someOf(wrong)}.`);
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
    wrongMarks(it, { labels: namespaceLabels, annotations: {} }),
  );
  const isWatched = ({ metadata }: ApiObject): boolean =>
    watchNamespaces.length === 0 || watchNamespaces.includes(metadata.name);
  const open = namespaces.filter(optedIn);
  const unwatched = open
    .filter((it) => !isWatched(it))
    .map(
      ({ metadata }) =>
        `${metadata.name} should get sidecars, but is not in the chart's watchNamespaces`,
    );
  const all = [...wrong, ...unwatched];
  if (all.length > 0) return bad(subject, `${someOf(all)}.`);
  return good(subject, `${open.length} with the label for sidecars`);
}

function wrongMarks(object: ApiObject, known: Known): string[] {
  const { metadata } = object;
  const { name, namespace } = metadata;
  const whose = namespace === undefined ? name : `${namespace}/${name}`;
  const names = [...Object.keys(known.labels), ...Object.keys(known.annotations)];
  return (["labels", "annotations"] as const).flatMap((kind) =>
    Object.entries(metadata[kind] ?? {})
      .filter(([mark]) => mark.startsWith(prefix))
      .flatMap(([mark, value]) => {
        const form = new Map(Object.entries(known[kind])).get(mark);
        if (form === undefined) return [`${unknownMark(mark, kind, names)} (on ${whose})`];
        if (form.fits(value)) return [];
        return [`${mark} has the invalid value "${value}" (on ${whose}). Write ${form.words}`];
      }),
  );
}

function unknownMark(mark: string, kind: keyof Known, names: readonly string[]): string {
  const singular = kind.slice(0, -1);
  const near = nearestName(mark, names);
  if (near === mark) return `${mark} is not a valid ${singular}`;
  return `${mark} is not known${near === undefined ? "" : `, did you mean ${near}?`}`;
}

function someOf(all: readonly string[]): string {
  const more = all.length > maxTold ? `; and ${all.length - maxTold} more` : "";
  return `${all.slice(0, maxTold).join("; ")}${more}`;
}
