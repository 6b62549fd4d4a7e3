/** The errors for a sidecar that sends unacceptable messages, or does not read its stream. */
import { type Refusal, RefusalCode } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "./control-limits.ts";
import { refusal } from "./refusal.ts";

/** A malformed message. `problem` is one clause. */
export function invalidMessage(kind: string, problem: string): Refusal {
  const message = `The message ${kind} was refused: ${problem}. The versions of the sidecar and the operator may not match.`;
  return refusal(RefusalCode.MESSAGE_INVALID, message);
}

/** A number in a report was out of range and has been clamped. `problem` is one clause. */
export function outOfBounds(problem: string): Refusal {
  const message =
    `The report's ${problem}. The operator uses the nearest allowed number. Upgrade the ` +
    "sidecar and the operator to the same version. If they have the same, find out whether " +
    "the sidecar was modified.";
  return refusal(RefusalCode.OUT_OF_BOUNDS, message);
}

export function tooManyMessages(retryAfterMs: number): Refusal {
  const { messagesPerSecond, messageBurst } = controlLimits;
  const message =
    `The sidecar sends too many messages. Allowed are ${messagesPerSecond.toString()} a ` +
    `second and ${messageBurst.toString()} at once. Connect again later.`;
  return refusal(RefusalCode.RATE_EXCEEDED, message, { retryAfterMs });
}

/** The sidecar reported on resources that do not select its pod. `uids` must not be empty. */
export function notSelected(uids: readonly string[]): Refusal {
  const [uid = ""] = uids;
  const message =
    `The sidecar reported on ${uids.length.toString()} resources that do not select its pod, ` +
    `the first with uid ${JSON.stringify(uid)}. The operator ignores them. Report only on ` +
    "resources of the last ConfigDelta.";
  return refusal(RefusalCode.NOT_SELECTED, message, { uid });
}

/** The sidecar does not read its responses. */
export function tooSlow(): Refusal {
  const message =
    `${controlLimits.maxQueuedResponses.toString()} responses are queued and none is read. ` +
    "Read the stream, then attach again.";
  return refusal(RefusalCode.TOO_SLOW, message);
}
