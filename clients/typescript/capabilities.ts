/**
 * The members of a group agree on the best format that all of them support, so that they can be
 * upgraded one by one. The negotiated unit is called a {@link Feature}, because a `Capability` of
 * the package `spillway` is a worker.
 * @module spillway/capabilities
 */
export {
  type AdDecodeError,
  type AdDecodeResult,
  type CapabilityAd,
  type CapabilityAdEntry,
  type CapabilityCodecError,
  CapabilityRegistry,
  decodeAd,
  encodeAd,
  type Feature,
  FeatureError,
  type FeatureErrorCode,
  orderedFeature,
  u32Feature,
} from "../../sidecar/peers/negotiation/index.ts";
