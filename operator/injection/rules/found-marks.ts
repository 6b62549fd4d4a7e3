/** Finds an object's label and annotation keys that begin with `spillway.dev/`, known or not. */
import { type Json, stringsAt } from "../json.ts";
import { keyPrefix } from "../metadata-keys.ts";

export type MetadataField = "labels" | "annotations";

/**
 * A larger map is not checked. The API server would need seconds for the 50,000 keys that a pod may
 * have, even for pods that did not opt in.
 */
const maxCheckedKeys = 500;

/**
 * CEL: Spillway's keys in a map.
 * @param condition CEL that filters the key `k`.
 */
export function spillwayKeysInCel(map: string, condition: string): string {
  const found = `${map}.filter(k, k.startsWith('${keyPrefix}') && ${condition})`;
  return `(size(${map}) > ${maxCheckedKeys} ? [] : ${found})`;
}

/** Spillway's keys in an object's labels or annotations. */
export function spillwayKeys(object: Json, kind: MetadataField): readonly string[] {
  const names = [...stringsAt(object, ["metadata", kind]).keys()];
  return names.length > maxCheckedKeys ? [] : names.filter((name) => name.startsWith(keyPrefix));
}
