/** Adds sidecars to the pods in a YAML text, and leaves everything else unchanged. */
import { isDeepStrictEqual } from "node:util";
import {
  at,
  injectedPod,
  injectionAdditions,
  type InjectionSettings,
  type Json,
  listAt,
  misplacedIn,
  type PodLocation,
  podLocations,
  refusalsOf,
  stringsAt,
} from "../operator/injection/index.ts";
import { InputError } from "./input-error.ts";
import { readYaml } from "./yaml-text.ts";

/** A pod or pod template in a document. */
interface FoundPod {
  /** Such as `Deployment web`. */
  readonly name: string;
  readonly path: readonly (string | number)[];
  readonly pod: Json;
  /** The object that contains the pod. */
  readonly holder: Json;
  readonly location: PodLocation;
}

export interface InjectedManifests {
  readonly text: string;
  /** The number of pods and pod templates, including those that opted out. */
  readonly podCount: number;
  readonly documentCount: number;
}

/**
 * Adds a sidecar to every pod and pod template that does not opt out.
 * @param name The input's name in messages.
 * @throws {InputError} `REFUSED` with a line for each refusal, or `INPUT_INVALID`.
 */
export function injectManifests(
  name: string,
  text: string,
  settings: InjectionSettings,
): InjectedManifests {
  const yaml = readYaml(name, text);
  const found = yaml.values.map((value) => podsIn(value, []));
  const refusals = found.flat().flatMap((it) => {
    const messages = [...refusalsOf(it.pod, settings), ...misplacedIn(it.holder, it.location)];
    return messages.map((message) => `${it.name}: ${message}`);
  });
  if (refusals.length > 0) throw new InputError("REFUSED", refusals);
  for (const [index, pods] of found.entries()) {
    for (const { path, pod } of pods) {
      for (const addition of injectionAdditions(pod, settings)) {
        yaml.add(index, { ...addition, at: [...path, ...addition.at] });
      }
    }
  }
  const printed = yaml.print();
  const reparsed = readYaml(name, printed).values.map((value) => podsIn(value, []));
  for (const [index, { name: what, pod }] of found.flat().entries()) {
    if (isDeepStrictEqual(reparsed.flat()[index]?.pod, injectedPod(pod, settings))) continue;
    const remedy = "Rewrite it with: kubectl create --dry-run=client -o yaml";
    const problem = `${what} uses YAML to which nothing can be added, such as <<. ${remedy}`;
    throw new InputError("INPUT_INVALID", [problem]);
  }
  return { text: printed, podCount: found.flat().length, documentCount: yaml.values.length };
}

/** The pods in a manifest, or in the items of a List. */
function podsIn(manifest: Json, path: FoundPod["path"]): FoundPod[] {
  const fields = stringsAt(manifest, []);
  const kind = fields.get("kind") ?? "";
  const apiVersion = fields.get("apiVersion") ?? "";
  if (kind === "List") {
    return listAt(manifest, ["items"]).flatMap((item, index) =>
      podsIn(item, [...path, "items", index]),
    );
  }
  const location = podLocations.find(({ kinds }) =>
    kinds.some(
      (it) => it.kind === kind && apiVersion === (it.group === "" ? "v1" : `${it.group}/v1`),
    ),
  );
  const pod = location === undefined ? undefined : at(manifest, location.path);
  if (location === undefined || pod === undefined) return [];
  const names = stringsAt(manifest, ["metadata"]);
  const name = names.get("name") ?? names.get("generateName") ?? "without a name";
  const holder = { holder: manifest, location };
  return [{ name: `${kind} ${name}`, path: [...path, ...location.path], pod, ...holder }];
}
