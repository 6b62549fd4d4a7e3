/**
 * Decodes protobuf JSON to a message, and reports the path of an invalid field. The decoder of
 * protobuf-es names only the innermost field. So after a failure, this file walks the JSON along
 * the descriptor to find the smallest part that cannot be decoded.
 */
import { fromJson, type DescField, type DescMessage, type MessageShape } from "@bufbuild/protobuf";
import type { JsonObject, JsonValue } from "@bufbuild/protobuf";
import { errorMessage } from "../../runtime/error-message.ts";

/** Where and why a JSON value is not the message it should be. */
export interface JsonDecodeFailure {
  /**
   * Path from the root in JSON names, for example `discovery.staticPeers[0].port`; empty for the
   * root.
   */
  readonly fieldPath: string;
  /** The rule that was broken, one clause without a full stop. */
  readonly rule: string;
}

/** A decoded message, or the first failure found. */
export type JsonDecodeResult<M> =
  | { readonly ok: true; readonly value: M }
  | { readonly ok: false; readonly failure: JsonDecodeFailure };

/**
 * Decodes a value by the protobuf JSON mapping (protobuf.dev/programming-guides/json). Unknown
 * fields are refused.
 * @param json a configuration, not a payload: after a failure, each level is decoded again.
 */
export function decodeJson<Desc extends DescMessage>(
  schema: Desc,
  json: JsonValue,
): JsonDecodeResult<MessageShape<Desc>> {
  const decoded = tryDecode(schema, json);
  if (decoded.ok) {
    return decoded;
  }
  const failure = locate(schema, json, "") ?? decoded.failure;
  return { ok: false, failure };
}

function tryDecode<Desc extends DescMessage>(
  schema: Desc,
  json: JsonValue,
): JsonDecodeResult<MessageShape<Desc>> {
  try {
    return { ok: true, value: fromJson(schema, json) };
  } catch (error) {
    return { ok: false, failure: { fieldPath: "", rule: ruleOf(error) } };
  }
}

/** The clause after "from JSON: ". The part before it only repeats the path. */
function ruleOf(error: unknown): string {
  const message = errorMessage(error);
  const mark = message.lastIndexOf("from JSON: ");
  return mark < 0 ? message : message.slice(mark + "from JSON: ".length);
}

function locate(schema: DescMessage, json: JsonValue, path: string): JsonDecodeFailure | undefined {
  // Well-known types have their own JSON forms ("15s"): they are leaves here.
  if (schema.typeName.startsWith("google.protobuf.") || !isObject(json)) {
    return undefined;
  }
  for (const [key, value] of Object.entries(json)) {
    const fieldPath = path === "" ? key : `${path}.${key}`;
    const field = schema.fields.find((each) => each.jsonName === key || each.name === key);
    if (field === undefined) {
      return { fieldPath, rule: `${schema.typeName} has no such field` };
    }
    const nested = locateInField(field, value, fieldPath);
    if (nested !== undefined) {
      return nested;
    }
    const alone = tryDecode(schema, { [key]: value });
    if (!alone.ok) {
      return { fieldPath, rule: alone.failure.rule };
    }
  }
  return undefined;
}

function locateInField(
  field: DescField,
  value: JsonValue,
  path: string,
): JsonDecodeFailure | undefined {
  if (field.fieldKind === "message") {
    return locatePart(field.message, value, path);
  }
  const element =
    field.fieldKind === "list" || field.fieldKind === "map" ? field.message : undefined;
  if (element === undefined) {
    return undefined;
  }
  if (Array.isArray(value)) {
    return firstFailure(value.entries(), (index, part) =>
      locatePart(element, part, `${path}[${index}]`),
    );
  }
  return isObject(value)
    ? firstFailure(Object.entries(value), (key, part) =>
        locatePart(element, part, `${path}[${JSON.stringify(key)}]`),
      )
    : undefined;
}

function firstFailure<K>(
  parts: Iterable<[K, JsonValue]>,
  locateOne: (key: K, part: JsonValue) => JsonDecodeFailure | undefined,
): JsonDecodeFailure | undefined {
  for (const [key, part] of parts) {
    const failure = locateOne(key, part);
    if (failure !== undefined) {
      return failure;
    }
  }
  return undefined;
}

function locatePart(
  schema: DescMessage,
  json: JsonValue,
  path: string,
): JsonDecodeFailure | undefined {
  const decoded = tryDecode(schema, json);
  if (decoded.ok) {
    return undefined;
  }
  return locate(schema, json, path) ?? { fieldPath: path, rule: decoded.failure.rule };
}

function isObject(json: JsonValue): json is JsonObject {
  return typeof json === "object" && json !== null && !Array.isArray(json);
}
