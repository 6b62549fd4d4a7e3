/** Finds an object's label and annotation keys that begin with `spillway.dev/`, known or not. */
import { type Json, textsAt } from "./json.ts";
import { markPrefix } from "./marks.ts";

export type Marks = "labels" | "annotations";

/**
 * A larger map is not checked. The API server would need seconds for the 50,000 keys that a pod may
 * have, even for pods that did not opt in.
 */
const maxMarks = 500;

/**
 * CEL: Spillway's keys in a map.
 * @param condition CEL that filters the key `k`.
 */
export function marksInCel(map: string, condition: string): string {
  const found = `${map}.filter(k, k.startsWith('${markPrefix}') && ${condition})`;
  return `(size(${map}) > ${maxMarks} ? [] : ${found})`;
}

/** Spillway's keys in an object's labels or annotations. */
export function marksOf(object: Json, kind: Marks): readonly string[] {
  const names = [...textsAt(object, ["metadata", kind]).keys()];
  return names.length > maxMarks ? [] : names.filter((name) => name.startsWith(markPrefix));
}
