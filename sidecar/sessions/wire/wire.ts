/**
 * Validates the fields of the messages in proto/spillway/sessions. Each check returns its value, or
 * throws the `RangeError` that a codec throws for malformed bytes.
 */
import type { Codec } from "../../../runtime/protobuf/codec.ts";
import type { Stamp } from "../../../runtime/pure/stamp.ts";
import { keyBytes } from "../store/record-bytes.ts";
import { partitionCount } from "../store/records/index.ts";
import { tableLimits } from "../table/index.ts";

/** A tag is a hash of this size. */
export const tagBytes = 8;

/** @returns what `read` makes of the message, or undefined if it is malformed or out of bounds. */
export function decodeWith<Message, T>(
  codec: Codec<Message>,
  bytes: Uint8Array,
  read: (message: Message) => T,
): T | undefined {
  try {
    return read(codec.decode(bytes));
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

export function malformed(): never {
  throw new RangeError("a message about sessions is malformed");
}

type Oneof<T> = T extends { readonly type: infer Case } ? { case: Case; value: T } : never;

/** A member of an engine's union, as the case of a oneof that has the name of its type. */
export function oneofOf<T extends { readonly type: string }>(value: T): Oneof<T> {
  return { case: value.type, value } as Oneof<T>;
}

const notLatin1 = /[\u0100-\uffff]/;

function latin1<Text extends string | undefined>(text: Text, sizeBytes: number): Text {
  const isValid = text === undefined || (text.length === sizeBytes && !notLatin1.test(text));
  return isValid ? text : malformed();
}

/** The checks. Those of optional fields pass undefined on. */
export const valid = {
  latin1,
  key: <Text extends string | undefined>(key: Text) => latin1(key, keyBytes),
  tag: <Text extends string | undefined>(tag: Text) => latin1(tag, tagBytes),
  tags: (tags: readonly string[], maxCount: number = tableLimits.maxTags) =>
    tags.length > maxCount ? malformed() : tags.map((it) => latin1(it, tagBytes)),
  value: <Bytes extends Uint8Array | undefined>(
    value: Bytes,
    maxBytes: number = tableLimits.maxEntrySizeBytes,
  ) => (value !== undefined && value.length > maxBytes ? malformed() : value),
  number: (value: number) => (Number.isNaN(value) ? malformed() : value),
  /** A whole number from 0 to `max`. */
  integer: (value: number, max = Number.MAX_SAFE_INTEGER) =>
    Number.isInteger(value) && value >= 0 && value <= max ? value : malformed(),
  partition: (partition: number) => (partition < partitionCount ? partition : malformed()),
  duration: (valueMs: number | undefined) =>
    valueMs === undefined || valueMs >= 0 ? valueMs : malformed(),
  stamp: (stamp: Stamp | undefined) => stamp && { low: stamp.low, high: stamp.high },
  name: <Name extends string>(names: readonly Name[], name: string) =>
    names.find((it) => it === name) ?? malformed(),
};
