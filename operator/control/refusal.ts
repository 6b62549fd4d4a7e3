import { create } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import {
  type Refusal,
  type RefusalCode,
  RefusalCodeSchema,
  RefusalSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";

/** In characters. */
const maxMessageLength = 1_024;

export interface RefusalDetails {
  /** The minimum time that the sidecar should wait before it retries. */
  readonly retryAfterMs?: number;
  /** `IP:PORT`. */
  readonly leaderAddress?: string;
  /** The uid of the resource that the refusal is about. */
  readonly uid?: string;
}

/**
 * Builds a refusal for a sidecar.
 * @param message What was refused, the value, the limit and the remedy. It must not contain a
 *   token, a key or a payload.
 */
export function refusal(code: RefusalCode, message: string, details: RefusalDetails = {}): Refusal {
  const { retryAfterMs, leaderAddress = "", uid = "" } = details;
  return create(RefusalSchema, {
    code,
    message: message.slice(0, maxMessageLength),
    leaderAddress,
    uid,
    ...(retryAfterMs === undefined ? {} : { retryAfter: durationFromMs(Math.ceil(retryAfterMs)) }),
  });
}

/** @returns the name of a refusal's code, for logs and metrics. */
export function codeName({ code }: Refusal): string {
  return RefusalCodeSchema.value[code]?.localName ?? "UNKNOWN";
}
