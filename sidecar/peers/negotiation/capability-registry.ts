/**
 * Negotiation over a group. registry.ts explains it for two nodes. Here a value counts only if
 * every member supports it. Source: the capability registry of dynomite-engine 0.0.2, which
 * remembered only the last peer that spoke.
 */
import { type AdDecodeError, adValues, type FeatureAd, type FeatureAdEntry } from "./ad.ts";
import { type Feature, FeatureError } from "./feature.ts";
import { equalBytes } from "./negotiation.ts";
import { FeatureRegistry } from "./registry.ts";

/** An advertisement: the features that a node supports. */
export type CapabilityAd = FeatureAd;

/** One feature of an advertisement: its name and its encoded values. */
export type CapabilityAdEntry = FeatureAdEntry;

/** Why `decodeAd` has refused bytes. */
export type CapabilityCodecError = AdDecodeError;

/**
 * The features of this node, and the advertisements of the members of its group. It does no I/O:
 * send `localAdvertise()` to the members, and pass what they send to `setMember`.
 */
export class CapabilityRegistry {
  readonly #local = new FeatureRegistry();
  readonly #members = new Map<string, FeatureAd | undefined>();

  /**
   * Adds a feature. It must list only values that this node implements.
   * @throws {FeatureError} if its name is invalid or taken, if it has no values, or if a value is
   *   longer than 16 KiB or does not survive encoding and decoding.
   */
  register<V>(feature: Feature<V>): void {
    this.#local.register(feature);
  }

  /** @returns this node's advertisement, sorted by name. `encodeAd` turns it into bytes. */
  localAdvertise(): CapabilityAd {
    return this.#local.advertisement();
  }

  /**
   * Adds a member, or replaces its advertisement.
   * @param ad Leave it out while it is unknown, for example until the member has responded.
   */
  setMember(member: string, ad?: CapabilityAd): void {
    this.#members.set(member, ad);
  }

  /** Removes a member that has left the group, so that it no longer counts. */
  removeMember(member: string): void {
    this.#members.delete(member);
  }

  /**
   * The best value that this node and all members support. It is the baseline, the first of
   * `supportedValues`, while there is no member or the advertisement of one is unknown. A member
   * that lacks the feature supports only the baseline. The result is not cached.
   * @returns undefined if the known advertisements have no value in common with this node.
   * @throws {FeatureError} `UNKNOWN_CAPABILITY` if the feature was not registered.
   */
  current<V>(feature: Feature<V>): V | undefined {
    const own = adValues(this.#local.advertisement(), feature.name);
    if (own === undefined) {
      const message = `capability ${feature.name} is not registered. Call register first`;
      throw new FeatureError("UNKNOWN_CAPABILITY", message);
    }
    const ads = [...this.#members.values()];
    const known = ads.filter((ad) => ad !== undefined);
    const lists = known.map((ad) => adValues(ad, feature.name) ?? own.slice(0, 1));
    const common = own
      .filter((value) => lists.every((list) => list.some((it) => equalBytes(it, value))))
      .map((bytes) => feature.decode(bytes))
      .filter((value) => value !== undefined);
    if (common.length === 0) return undefined;
    const areAllKnown = known.length > 0 && known.length === ads.length;
    return areAllKnown ? feature.merge(common) : feature.supportedValues[0];
  }
}
