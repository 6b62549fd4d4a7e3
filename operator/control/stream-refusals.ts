/** Refusals that reject or end a single stream. */
import { type Refusal, RefusalCode } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { refusal } from "./refusal.ts";

export function otherPod(): Refusal {
  const message =
    "The token belongs to another pod than the one that connected. Send this pod's own " +
    "projected token.";
  return refusal(RefusalCode.TOKEN_REFUSED, message);
}

export function tooManyStreams(maxStreams: number): Refusal {
  const message =
    `This operator already has ${maxStreams.toString()} connected sidecars, the most it ` +
    "allows. Try again later.";
  return refusal(RefusalCode.STREAM_LIMIT, message, { retryAfterMs: 10_000 });
}

export function tooManyAttaches(retryAfterMs: number): Refusal {
  const message =
    "This pod connects too often. Read the log of its sidecar to see why it disconnects.";
  return refusal(RefusalCode.STREAM_LIMIT, message, { retryAfterMs });
}

export function replaced(): Refusal {
  return refusal(
    RefusalCode.REPLACED,
    "The same pod has connected again, so this stream was closed.",
  );
}

export function podDeleted(): Refusal {
  const message = "The pod of this stream was deleted.";
  return refusal(RefusalCode.POD_DELETED, message);
}

/** The pod was not assigned within `assignmentTimeoutMs`. */
export function podUnknown(): Refusal {
  const message =
    "The operator does not know this pod. It watches pods with the label " +
    "spillway.dev/injected. Try again later.";
  return refusal(RefusalCode.POD_UNKNOWN, message, { retryAfterMs: 1_000 });
}

export function tokenExpired(): Refusal {
  const message = "The token of this stream has expired. Connect again with the current token.";
  return refusal(RefusalCode.TOKEN_EXPIRED, message);
}

export function idleTimeout(timeoutMs: number): Refusal {
  const message = `The sidecar sent nothing for ${timeoutMs.toString()} ms. Connect again.`;
  return refusal(RefusalCode.SILENT, message);
}
