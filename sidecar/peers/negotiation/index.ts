/**
 * Feature negotiation. The entry point is `FeatureRegistry`, and registry.ts explains the protocol.
 * This module has no I/O and remembers nothing about earlier peers.
 */
export {
  type AdDecodeError,
  type AdDecodeResult,
  adLimits,
  adValues,
  type FeatureAd,
  type FeatureAdEntry,
  decodeAd,
  encodeAd,
} from "./ad.ts";
export { type Feature, orderedFeature, u32Feature } from "./feature.ts";
export { FeatureError, type FeatureErrorCode } from "./feature-error.ts";
export { decodeHandshake, encodeHandshake, maxHandshakeBytes } from "./handshake.ts";
export {
  Negotiated,
  type NegotiatedEntry,
  type NegotiationResult,
  negotiationMismatch,
  type NoCommonValue,
} from "./negotiation.ts";
export { FeatureRegistry } from "./registry.ts";
