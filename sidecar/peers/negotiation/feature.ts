import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Mistakes on this side. Invalid input from a peer is returned as an `AdDecodeError` instead. */
export type FeatureErrorCode =
  | "TOO_MANY_ENTRIES"
  | "TOO_MANY_VALUES"
  | "EMPTY_NAME"
  | "NAME_TOO_LONG"
  | "NON_ASCII_NAME"
  | "DUPLICATE_NAME"
  | "VALUE_TOO_LONG"
  | "AD_TOO_LARGE"
  | "NO_SUPPORTED_VALUES"
  | "UNORDERED_VALUES"
  | "VALUE_NOT_DECODABLE"
  | "UNKNOWN_CAPABILITY";

/** A bug in the features that this node registers or encodes. */
export class FeatureError extends CodedError<FeatureErrorCode> {}

/**
 * Something that nodes negotiate: a name, and the values that this node implements. All nodes must
 * reach the same result, so `merge` may depend only on the set of common values and on an order
 * that is the same everywhere. `orderedFeature` and `u32Feature` guarantee this.
 */
export interface Feature<V> {
  /** 1 to 256 ASCII characters, the same on every node. */
  readonly name: string;
  /** At least one value, from least to most preferred. The first is the baseline. */
  readonly supportedValues: readonly V[];
  /** @returns the best value that both sides support, or undefined if there is none. */
  merge(peerValues: readonly V[]): V | undefined;
  /** Returns a stable encoding of at most 16 KiB. */
  encode(value: V): Uint8Array;
  /** @returns undefined for an unknown encoding, whose value is then ignored. Never throws. */
  decode(bytes: Uint8Array): V | undefined;
}

/**
 * Creates a feature whose values have the same order on all nodes. The greatest common value wins.
 * @param feature.compare Negative if `a` is less preferred, and 0 only for equal values.
 * @throws {FeatureError} `UNORDERED_VALUES` if the list is not strictly ascending.
 */
export function orderedFeature<V>(
  feature: Omit<Feature<V>, "merge"> & { compare(a: V, b: V): number },
): Feature<V> {
  const { name, supportedValues } = feature;
  const compare = (a: V, b: V): number => feature.compare(a, b);
  for (const [i, value] of supportedValues.entries()) {
    const next = supportedValues[i + 1];
    if (next !== undefined && compare(value, next) >= 0) {
      const where = `values ${i} and ${i + 1}`;
      throw new FeatureError("UNORDERED_VALUES", `capability ${name}: ${where} do not ascend`);
    }
  }
  return {
    name,
    supportedValues,
    merge: (peerValues) =>
      supportedValues.findLast((own) => peerValues.some((theirs) => compare(own, theirs) === 0)),
    encode: (value) => feature.encode(value),
    decode: (bytes) => feature.decode(bytes),
  };
}

/**
 * Creates a feature of unsigned 32-bit numbers, such as versions or sizes, encoded as 4 bytes
 * little-endian. The greatest common number wins.
 * @throws {FeatureError} `UNORDERED_VALUES` if the list is not ascending, or `VALUE_NOT_DECODABLE`
 *   for a number that is not an unsigned 32-bit integer.
 */
export function u32Feature(name: string, supportedValues: readonly number[]): Feature<number> {
  return orderedFeature<number>({
    name,
    supportedValues,
    compare: (a, b) => a - b,
    encode: (value) => encodeU32(name, value),
    decode: (bytes) =>
      bytes.length === 4
        ? new DataView(bytes.buffer, bytes.byteOffset, 4).getUint32(0, true)
        : undefined,
  });
}

function encodeU32(name: string, value: number): Uint8Array {
  if (!Number.isInteger(value) || value < 0 || value > 0xffff_ffff) {
    throw new FeatureError("VALUE_NOT_DECODABLE", `capability ${name}: ${value} is not a u32`);
  }
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value, true);
  return bytes;
}
