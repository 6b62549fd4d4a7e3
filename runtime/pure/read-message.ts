/** Decodes a message of our own protocols that another process wrote. */
import { type DescMessage, fromBinary, type MessageShape } from "@bufbuild/protobuf";
import { countValues, type ValueCount } from "./value-count.ts";
import { WireLayouts } from "./wire-layout.ts";

/** Values of one message, its absent fields included, unless a caller says otherwise. */
const maxMessageValues = 1_000_000;

/** The decoder's own limit. */
const maxDepth = 100;

/** Shorter messages cannot hold many values, and are not counted. */
const shortBytes = 4_096;

const layouts = new WireLayouts();

/** Counts a message as protobuf-es will decode it: with the fields that are absent. */
export function countMessage(
  schema: DescMessage,
  bytes: Uint8Array,
  maxValues: number,
): ValueCount {
  const limits = { maxValues, maxDepth, countsDeclaredFields: true };
  return countValues(layouts.of(schema), bytes, limits);
}

/**
 * Leaves out fields that the schema does not know: nobody reads them, and two bytes of them would
 * take a hundred in memory.
 * @throws {Error} when the bytes are not such a message, or have too many values.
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
