/** Refusals of a certificate request. They do not end the stream. */
import { type Refusal, RefusalCode } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "./control-limits.ts";
import { refusal } from "./refusal.ts";

export function certificatePending(): Refusal {
  const message = "The previous certificate request has no answer yet. Wait for it.";
  return refusal(RefusalCode.CERTIFICATE_LIMIT, message, { retryAfterMs: 1_000 });
}

export function tooManyCertificates(retryAfterMs: number): Refusal {
  const { certificateBurst, certificateEveryMs } = controlLimits;
  const message =
    `The sidecar asks for certificates too often. Allowed are ${certificateBurst.toString()} ` +
    `at once and one every ${certificateEveryMs.toString()} ms. Try again later.`;
  return refusal(RefusalCode.CERTIFICATE_LIMIT, message, { retryAfterMs });
}
