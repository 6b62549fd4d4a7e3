/**
 * The canonical hash of a contract covers exactly what peers must agree on: the messages and enums
 * reachable from the request and the response. Source info, comments, options, file names, the
 * order of declarations and unrelated types do not change it. Neither do the compiler and the
 * syntax version, because resolved properties (presence, JSON name, closedness) are hashed instead
 * of their spelling.
 */
import { createHash } from "node:crypto";
import { ScalarType, type DescEnum, type DescField, type DescMessage } from "@bufbuild/protobuf";

/** The version of the canonical form. Changing it changes every hash. */
const formatVersion = "spillway-contract-v1";

/** The messages and enums that are reachable from some roots, including the roots. */
export interface ReachableTypes {
  /** By full name. */
  readonly messages: ReadonlyMap<string, DescMessage>;
  /** By full name. */
  readonly enums: ReadonlyMap<string, DescEnum>;
}

/** Visits each type once. */
export function reachableFrom(roots: readonly DescMessage[]): ReachableTypes {
  const messages = new Map<string, DescMessage>();
  const enums = new Map<string, DescEnum>();
  const stack = [...roots];
  for (let next = stack.pop(); next !== undefined; next = stack.pop()) {
    if (messages.has(next.typeName)) continue;
    messages.set(next.typeName, next);
    for (const field of next.fields) {
      if (field.message !== undefined) stack.push(field.message);
      if (field.enum !== undefined) enums.set(field.enum.typeName, field.enum);
    }
  }
  return { messages, enums };
}

/** @returns the SHA-256 of the canonical form, 32 bytes. */
export function contractHash(request: DescMessage, response: DescMessage): Uint8Array {
  const { messages, enums } = reachableFrom([request, response]);
  const canonical = [
    formatVersion,
    request.typeName,
    response.typeName,
    sortedByName(messages).map((message) => [message.typeName, fieldsOf(message)]),
    sortedByName(enums).map((each) => [each.typeName, each.open, valuesOf(each)]),
  ];
  return hashOf(canonical);
}

/** The hash of a JSON contract, which has nothing but its type name. */
export function jsonContractHash(typeName: string): Uint8Array {
  return hashOf([formatVersion, typeName]);
}

function hashOf(canonical: unknown): Uint8Array {
  return new Uint8Array(createHash("sha256").update(JSON.stringify(canonical)).digest());
}

// Sort by code unit, not by locale, so that all hosts agree.
function sortedByName<T>(byName: ReadonlyMap<string, T>): T[] {
  const names = [...byName.keys()].sort();
  return names.flatMap((name) => byName.get(name) ?? []);
}

function fieldsOf(message: DescMessage): unknown[] {
  return [...message.fields].sort((a, b) => a.number - b.number).map(shapeOf);
}

function shapeOf(field: DescField): unknown[] {
  const delimited = "delimitedEncoding" in field && field.delimitedEncoding;
  return [
    field.number,
    field.name,
    field.jsonName,
    field.fieldKind,
    field.fieldKind === "list" ? field.listKind : "",
    field.fieldKind === "map" ? [ScalarType[field.mapKey], field.mapKind] : "",
    valueTypeOf(field),
    delimited,
    field.presence,
    field.oneof?.name ?? "",
    defaultOf(field),
  ];
}

function valueTypeOf(field: DescField): string {
  if (field.message !== undefined) return field.message.typeName;
  if (field.enum !== undefined) return field.enum.typeName;
  return field.scalar === undefined ? "" : ScalarType[field.scalar];
}

/** A proto2 default is what an absent field means, so both sides must agree on it. */
function defaultOf(field: DescField): string {
  return field.proto.defaultValue;
}

function valuesOf(each: DescEnum): unknown[] {
  return each.values
    .map((value): [number, string] => [value.number, value.name])
    .sort(([a, nameA], [b, nameB]) => a - b || (nameA < nameB ? -1 : 1));
}
