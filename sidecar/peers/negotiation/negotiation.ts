/** The result of a negotiation: one value for each feature of this node. */
import { type Feature, FeatureError } from "./feature.ts";

/** A feature and its negotiated value, encoded. */
export interface NegotiatedEntry {
  readonly name: string;
  readonly value: Uint8Array;
}

/** A feature that both sides have, but without a common value. The connection is refused. */
export interface NoCommonValue {
  readonly code: "NO_COMMON_VALUE";
  readonly name: string;
  /** The encoded values of this node. */
  readonly localValues: readonly Uint8Array[];
  /** The encoded values of the peer, including those that this node cannot decode. */
  readonly peerValues: readonly Uint8Array[];
  /** A human-readable sentence, with both lists in hexadecimal. */
  readonly reason: string;
}

/** The negotiated values, or all features that have no common value. */
export type NegotiationResult =
  | { readonly ok: true; readonly negotiated: Negotiated }
  | { readonly ok: false; readonly conflicts: readonly NoCommonValue[] };

/** The values that were negotiated with one peer. Immutable. */
export class Negotiated {
  /**
   * The features that both sides advertise, sorted by name. The list is the same on both sides and
   * is sent in HELLO. A feature that one side lacks is left out, because that side cannot check it.
   */
  readonly shared: readonly NegotiatedEntry[];
  readonly #values: ReadonlyMap<string, Uint8Array>;

  constructor(shared: readonly NegotiatedEntry[], values: ReadonlyMap<string, Uint8Array>) {
    this.shared = shared;
    this.#values = values;
  }

  /**
   * @returns the negotiated value, or the baseline if the peer lacks the feature.
   * @throws {FeatureError} `UNKNOWN_CAPABILITY` if the feature was not registered.
   */
  get<V>(feature: Feature<V>): V {
    const bytes = this.#values.get(feature.name);
    const value = bytes === undefined ? undefined : feature.decode(bytes);
    if (value === undefined) {
      throw new FeatureError(
        "UNKNOWN_CAPABILITY",
        `capability ${feature.name} is not registered here, or with another type of value`,
      );
    }
    return value;
  }
}

/**
 * Compares the results of both sides.
 * @param claimed `SessionHello.negotiated` of the peer, in any order.
 * @returns the reason for closing with `NEGOTIATION_MISMATCH`, or undefined if they agree.
 */
export function negotiationMismatch(
  negotiated: Negotiated,
  claimed: readonly NegotiatedEntry[],
): string | undefined {
  const theirs = new Map(claimed.map((entry) => [entry.name, entry.value]));
  if (theirs.size !== claimed.length) return "the peer's result names a capability twice";
  for (const { name, value } of negotiated.shared) {
    const other = theirs.get(name);
    if (other === undefined) return `capability ${name}: the peer's result lacks it`;
    if (!equalBytes(other, value)) {
      return `capability ${name}: this node chose ${hex(value)}, the peer chose ${hex(other)}`;
    }
    theirs.delete(name);
  }
  for (const name of theirs.keys()) {
    return `capability ${JSON.stringify(name.slice(0, 64))} is not shared, but the peer chose it`;
  }
  return undefined;
}

/** Describes a conflict. The reason shows at most 16 values of each list. */
export function noCommonValue(
  name: string,
  localValues: readonly Uint8Array[],
  peerValues: readonly Uint8Array[],
): NoCommonValue {
  const lists = `${formatValues(localValues)} here, ${formatValues(peerValues)} at the peer`;
  const reason = `capability ${name}: ${lists}`;
  return { code: "NO_COMMON_VALUE", name, localValues, peerValues, reason };
}

function formatValues(values: readonly Uint8Array[]): string {
  const shown = values.slice(0, 16).map(hex);
  if (values.length > shown.length) shown.push(`and ${values.length - shown.length} more`);
  return `[${shown.join(", ")}]`;
}

/** A peer's value may have 16 KiB. The first 32 bytes are enough for a message. */
function hex(bytes: Uint8Array): string {
  const digits = bytes.subarray(0, 32).toHex();
  return bytes.length > 32 ? `${digits}…(${bytes.length} bytes)` : digits;
}

/** Not constant-time, so only for public values. */
export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
