/**
 * The preface that each side of a connection sends first: "DHS1" | u16 LE flags = 0 |
 * advertisement. The transport adds the u32 length in front of it.
 */
import { type AdDecodeResult, adLimits, type FeatureAd, decodeAd, encodeAd } from "./ad.ts";

const magic = [0x44, 0x48, 0x53, 0x31] as const;
const headerBytes = 6;

/** The largest preface that `encodeHandshake` produces. A receiver may refuse a larger one. */
export const maxHandshakeBytes = headerBytes + adLimits.maxAdBytes;

/**
 * Encodes the preface.
 * @throws {FeatureError} like `encodeAd`.
 */
export function encodeHandshake(ad: FeatureAd): Uint8Array {
  const body = encodeAd(ad);
  const bytes = new Uint8Array(headerBytes + body.length);
  bytes.set(magic, 0);
  bytes.set(body, headerBytes);
  return bytes;
}

/**
 * Decodes the preface, and never throws. Fewer than 6 bytes are `TRUNCATED`, and a wrong magic or
 * any flag is `BAD_MAGIC`. The rest is up to `decodeAd`.
 */
export function decodeHandshake(bytes: Uint8Array): AdDecodeResult {
  if (bytes.length < headerBytes) return { ok: false, error: { code: "TRUNCATED" } };
  const flagged = bytes[4] !== 0 || bytes[5] !== 0;
  if (flagged || magic.some((byte, i) => bytes[i] !== byte)) {
    return { ok: false, error: { code: "BAD_MAGIC" } };
  }
  return decodeAd(bytes.subarray(headerBytes));
}
