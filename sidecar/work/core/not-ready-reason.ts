import {
  type NotReady,
  NotReadyKind,
  type ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { toDemand } from "./messages.ts";
import { oneLine } from "./one-line.ts";

/** A demand retains at most this many characters of the detail. */
const maxDetailLength = 256;

/** Why an application with push delivery cannot accept jobs. Workers report this to demands. */
export interface NotReadyReason {
  readonly kind: "notListening" | "notReady";
  /** The application's port. */
  readonly port: number;
  /** One clause for a person. */
  readonly detail: string;
}

export function sameNotReadyReason(
  left: NotReadyReason | undefined,
  right: NotReadyReason | undefined,
): boolean {
  return left?.kind === right?.kind && left?.port === right?.port && left?.detail === right?.detail;
}

/** Builds the worker's message. Undefined means that the application is ready again. */
export function notReadyMessage(reason: NotReadyReason | undefined): ToDemand {
  const { port = 0, detail = "" } = reason ?? {};
  return toDemand({
    case: "notReady",
    value: { $typeName: "spillway.work.v1.NotReady", kind: kindOf(reason), port, detail },
  });
}

/** Reads the message at the demand. An unknown kind from a newer version counts as `notReady`. */
export function readNotReadyReason({ kind, port, detail }: NotReady): NotReadyReason | undefined {
  if (kind === NotReadyKind.UNSPECIFIED) return undefined;
  return {
    kind: kind === NotReadyKind.NOT_LISTENING ? "notListening" : "notReady",
    port,
    detail: oneLine(detail, maxDetailLength),
  };
}

function kindOf(reason: NotReadyReason | undefined): NotReadyKind {
  if (reason === undefined) return NotReadyKind.UNSPECIFIED;
  return reason.kind === "notListening" ? NotReadyKind.NOT_LISTENING : NotReadyKind.NOT_READY;
}
