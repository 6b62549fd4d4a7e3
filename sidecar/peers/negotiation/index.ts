/**
 * Feature negotiation. The entry point is `FeatureRegistry`, and registry.ts explains the protocol.
 * `CapabilityRegistry` negotiates over all members of a group. This module has no I/O.
 */
export {
  type AdDecodeError,
  type AdDecodeResult,
  adLimits,
  adValues,
  decodeAd,
  encodeAd,
  type FeatureAd,
  type FeatureAdEntry,
} from "./ad.ts";
export {
  type CapabilityAd,
  type CapabilityAdEntry,
  type CapabilityCodecError,
  CapabilityRegistry,
} from "./capability-registry.ts";
export {
  type Feature,
  FeatureError,
  type FeatureErrorCode,
  orderedFeature,
  u32Feature,
} from "./feature.ts";
export { decodeHandshake, encodeHandshake, maxHandshakeBytes } from "./handshake.ts";
export {
  Negotiated,
  type NegotiatedEntry,
  negotiationMismatch,
  type NegotiationResult,
  type NoCommonValue,
} from "./negotiation.ts";
export { FeatureRegistry } from "./registry.ts";
