/** The JSON Patch (RFC 6902) operation `add`, which is the only one that injection needs. */
import { isObject, type Json, type Path, pointer } from "../json.ts";

/** A value to insert into an object or a list. */
export interface Addition {
  /** The last step may be `-`, the end of a list. All steps before it must exist. */
  readonly at: Path;
  readonly value: Json;
}

/** An addition in JSON Patch syntax. */
export interface AddOperation {
  readonly op: "add";
  /** A JSON Pointer (RFC 6901). */
  readonly path: string;
  readonly value: Json;
}

export function toPatchOperation({ at, value }: Addition): AddOperation {
  return { op: "add", path: pointer(at), value };
}

/**
 * Applies an addition without modifying the input. Source: RFC 6902 §4.1.
 * @param own Objects that earlier additions have created. These are modified in place, not copied
 *   again.
 */
export function applyAddition(
  json: Json | undefined,
  { at: path, value }: Addition,
  own = new WeakSet<object>(),
): Json {
  const [step, ...rest] = path;
  if (step === undefined) return value;
  const inner = { at: rest, value };
  if (Array.isArray(json)) {
    const list: readonly Json[] = json;
    if (step === "-") return [...list, value];
    const index = Number(step);
    const after = rest.length === 0 ? list.slice(index) : list.slice(index + 1);
    return [...list.slice(0, index), applyAddition(list[index], inner, own), ...after];
  }
  const fields = isObject(json) ? json : {};
  const field = { [step]: applyAddition(fields[step], inner, own) };
  if (own.has(fields)) return Object.assign(fields, field);
  const copy = { ...fields, ...field };
  own.add(copy);
  return copy;
}
