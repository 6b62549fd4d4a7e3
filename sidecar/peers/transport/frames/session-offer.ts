/** The features that a node offers in its preface, and what two nodes agree on. */
import {
  CapabilityRegistry,
  decodeHandshake,
  encodeHandshake,
  maxHandshakeBytes,
  type NegotiatedEntry,
  negotiationMismatch,
  u32Capability,
} from "../../negotiation/index.ts";
import { malformed, type WireBreach } from "./wire-breach.ts";
import { wireLimits } from "./wire-limits.ts";

/** The largest preface. A larger one is refused as soon as its length has been read. */
export const maxOpeningBytes = maxHandshakeBytes;

/** The framing versions that are implemented. */
const framings = [2, 3];

/** The values to offer for each feature. */
export interface OfferedValues {
  /**
   * Wire versions, ascending. A version covers the frame layout, the credit rules and the messages
   * on channels. @default all that are implemented
   */
  readonly framing?: readonly number[];
  /** Maximum frame sizes in bytes, ascending, each at least 256 KiB. @default [256 KiB, 1 MiB] */
  readonly maxFrame?: readonly number[];
}

export interface AgreedValues {
  readonly framing: number;
  readonly maxFrameBytes: number;
  /** The negotiated features for HELLO, sorted by name. */
  readonly shared: readonly NegotiatedEntry[];
  /**
   * @returns a sentence that says how the peer's result differs, or undefined if it is the same.
   */
  mismatch(claimed: readonly NegotiatedEntry[]): string | undefined;
}

export type AgreedResult =
  | { readonly ok: true; readonly agreed: AgreedValues }
  | { readonly ok: false; readonly breach: WireBreach };

/** The offer of a node. It is built once and is the same for every peer. */
export class SessionOffer {
  /** "DHS1" and the feature advertisement. */
  readonly blob: Uint8Array;
  readonly #registry = new CapabilityRegistry();
  readonly #framing;
  readonly #maxFrame;

  /** @throws {FeatureError} if the values cannot be advertised, which is a bug. */
  constructor(values: OfferedValues = {}) {
    this.#framing = u32Capability("framing", values.framing ?? framings);
    this.#maxFrame = u32Capability(
      "maxFrame",
      values.maxFrame ?? [wireLimits.windowBytes, wireLimits.maxFrameBytes],
    );
    this.#registry.register(this.#framing);
    this.#registry.register(this.#maxFrame);
    this.blob = encodeHandshake(this.#registry.advertisement());
  }

  /** Negotiates with the peer's preface. Invalid input never throws. */
  agree(peerBlob: Uint8Array): AgreedResult {
    const decoded = decodeHandshake(peerBlob);
    if (!decoded.ok) {
      const breach = malformed(
        `the capability advertisement cannot be read: ${decoded.error.code}`,
      );
      return { ok: false, breach };
    }
    const result = this.#registry.negotiate(decoded.ad);
    if (!result.ok) {
      const reason = result.conflicts.map((conflict) => conflict.reason).join("; ");
      return { ok: false, breach: { code: "NO_COMMON_VALUE", reason } };
    }
    const { negotiated } = result;
    return {
      ok: true,
      agreed: {
        framing: negotiated.get(this.#framing),
        maxFrameBytes: negotiated.get(this.#maxFrame),
        shared: negotiated.shared,
        mismatch: (claimed) => negotiationMismatch(negotiated, claimed),
      },
    };
  }
}
