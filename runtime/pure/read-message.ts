/** Decodes untrusted messages of Spillway's own protocols. */
import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { countValues, type ValueCount } from "./value-count.ts";
import { WireLayouts } from "./wire-layout.ts";

/** The default limit on the values of one message, including its absent fields. */
export const maxMessageValues = 1_000_000;

/** The decoder's own limit. */
const maxDepth = 100;

/** Shorter messages cannot hold many values, and are not counted. */
const shortBytes = 4_096;

const layouts = new WireLayouts();

/** Counts the values that protobuf-es will create for a message, including absent fields. */
export function countMessage(
  schema: DescMessage,
  bytes: Uint8Array,
  maxValues: number,
): ValueCount {
  const limits = { maxValues, maxDepth, countsDeclaredFields: true };
  return countValues(layouts.of(schema), bytes, limits);
}

/**
 * Decodes a message and drops unknown fields. Nothing reads them, and two bytes on the wire would
 * take a hundred in memory.
 * @throws {Error} if the bytes are malformed or have too many values.
 */
export function readMessage<D extends DescMessage>(
  schema: D,
  bytes: Uint8Array,
  maxValues = maxMessageValues,
): MessageShape<D> {
  const { excess } = bytes.length > shortBytes ? countMessage(schema, bytes, maxValues) : {};
  if (excess !== undefined) throw new Error(`the message ${excess}`);
  return fromBinary(schema, bytes, { readUnknownFields: false });
}
