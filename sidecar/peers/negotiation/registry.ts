/**
 * Feature negotiation: how two nodes of different versions agree on the settings of a connection.
 *
 * **Steps.** A *feature* has a name and the values that a node implements. Both sides send all
 * their features at the same time (ad.ts), and each computes the result by itself. For each of its
 * features:
 * - If the peer has it too, `merge` picks the best common value. Values that this node cannot
 *   decode are ignored.
 * - If the peer lacks it, the *baseline* applies, which is the least preferred value.
 * - If there is no common value, the connection is refused with `NO_COMMON_VALUE`.
 *
 * Features that only the peer has are ignored. So a new version can add features and values.
 *
 * **Invariant.** Both sides reach the same result. This holds if `merge` depends only on the *set*
 * of common values and on an order that is the same on all nodes. It must not depend on the order
 * of the local list: with [1, 2] here and [2, 1] there, "my most preferred common value" is 2 here
 * and 1 there. `orderedFeature` guarantees this. As a safeguard, each side sends its result in
 * HELLO, and a difference closes the connection with `NEGOTIATION_MISMATCH`.
 *
 * Source: the capability registry of dynomite-engine 0.0.2. That one remembered only the last
 * peer's result, and without a common value each side silently used its own baseline. Here each
 * connection has its own `Negotiated`.
 */
import { adLimits, adValues, checkFeatureName, type FeatureAd } from "./ad.ts";
import { type Feature, FeatureError } from "./feature.ts";
import {
  equalBytes,
  Negotiated,
  type NegotiatedEntry,
  type NegotiationResult,
  type NoCommonValue,
  noCommonValue,
} from "./negotiation.ts";

/** A feature with its value type erased, so that all features can be handled alike. */
interface ErasedFeature {
  readonly name: string;
  readonly values: readonly Uint8Array[];
  readonly baseline: Uint8Array;
  readonly merge: (peerValues: readonly Uint8Array[]) => Uint8Array | undefined;
}

/** The features of this node, sorted by name. */
export class FeatureRegistry {
  readonly #features: ErasedFeature[] = [];

  /**
   * Adds a feature. It must list only values that are implemented.
   * @throws {FeatureError} `NO_SUPPORTED_VALUES`, `DUPLICATE_NAME`, `VALUE_TOO_LONG`,
   *   `VALUE_NOT_DECODABLE` if a value does not survive encoding and decoding, and the errors of
   *   `checkFeatureName`.
   */
  register<V>(feature: Feature<V>): void {
    checkFeatureName(feature.name);
    if (this.#features.some((erased) => erased.name === feature.name)) {
      throw new FeatureError("DUPLICATE_NAME", `capability ${feature.name}: registered twice`);
    }
    this.#features.push(eraseType(feature));
    this.#features.sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** @returns the entries sorted by name, with their values from least to most preferred. */
  advertisement(): FeatureAd {
    return { entries: this.#features.map(({ name, values }) => ({ name, values })) };
  }

  /** @returns the values that apply before any negotiation: the baseline of each feature. */
  baselines(): Negotiated {
    return new Negotiated(
      [],
      new Map(this.#features.map((erased) => [erased.name, erased.baseline])),
    );
  }

  /**
   * Negotiates with one peer. Invalid input never throws.
   * @returns the values, or all features that have no common value.
   */
  negotiate(peer: FeatureAd): NegotiationResult {
    const shared: NegotiatedEntry[] = [];
    const conflicts: NoCommonValue[] = [];
    const values = new Map<string, Uint8Array>();
    for (const erased of this.#features) {
      const peerValues = adValues(peer, erased.name);
      const value = peerValues === undefined ? erased.baseline : erased.merge(peerValues);
      if (value === undefined) {
        conflicts.push(noCommonValue(erased.name, erased.values, peerValues ?? []));
        continue;
      }
      values.set(erased.name, value);
      if (peerValues !== undefined) shared.push({ name: erased.name, value });
    }
    if (conflicts.length > 0) return { ok: false, conflicts };
    return { ok: true, negotiated: new Negotiated(shared, values) };
  }
}

function eraseType<V>(feature: Feature<V>): ErasedFeature {
  const { name } = feature;
  const values = feature.supportedValues.map((value) => feature.encode(value));
  const baseline = values[0];
  if (baseline === undefined) {
    throw new FeatureError("NO_SUPPORTED_VALUES", `capability ${name}: no supported value`);
  }
  for (const value of values) checkOwnValue(feature, value);
  return {
    name,
    values,
    baseline,
    merge: (peerBytes) => {
      const peerValues = peerBytes
        .map((bytes) => feature.decode(bytes))
        .filter((value) => value !== undefined);
      const merged = feature.merge(peerValues);
      if (merged === undefined) return undefined;
      // Refuse a result of `merge` that is not in both lists: the peer could not reach it.
      const bytes = feature.encode(merged);
      const known = [values, peerBytes].every((set) =>
        set.some((other) => equalBytes(other, bytes)),
      );
      return known ? bytes : undefined;
    },
  };
}

function checkOwnValue<V>(feature: Feature<V>, bytes: Uint8Array): void {
  const { name } = feature;
  if (bytes.length > adLimits.maxValueBytes) {
    const detail = `a value of ${bytes.length} bytes, at most ${adLimits.maxValueBytes}`;
    throw new FeatureError("VALUE_TOO_LONG", `capability ${name}: ${detail}`);
  }
  const back = feature.decode(bytes);
  if (back === undefined || !equalBytes(feature.encode(back), bytes)) {
    throw new FeatureError(
      "VALUE_NOT_DECODABLE",
      `capability ${name}: a supported value does not survive encode and decode`,
    );
  }
}
