/** The rule that all streams share: the first command is `open`, and no other is. */
import { create } from "@bufbuild/protobuf";
import {
  type Refusal as RefusalMessage,
  RefusalSchema,
} from "../../../proto/gen/spillway/app/v1/refusal_pb.ts";
import type { Refusal, Result } from "../../refusals/refusal.ts";
import type { ServerStream, StreamHandler } from "./stream.ts";

/** Serves a stream that has been opened. */
export interface OpenStreamHandler<Command, Event>
  extends Omit<StreamHandler<Command, Event>, "onCommands"> {
  /** Handles a command after the first. @returns a status if the stream must end. */
  onCommand(command: Command): Refusal | undefined;
}

/** The status for a first command that is not `open`, a second `open`, or an unknown command. */
export const unexpectedCommand: Refusal = {
  code: "INVALID_ARGUMENT",
  detail:
    "A command is empty, unknown to this sidecar, or out of place. The first command of a stream " +
    "must be `open`, and no other may be.",
};

/** @param open gets the first command, and returns the handler of the others. */
export function openingHandler<Command, Event>(
  stream: ServerStream<Event>,
  open: (first: Command) => Result<OpenStreamHandler<Command, Event>>,
): StreamHandler<Command, Event> {
  let handler: OpenStreamHandler<Command, Event> | undefined;
  let isClosed = false;
  const handle = (command: Command): Refusal | undefined => {
    if (handler !== undefined) return handler.onCommand(command);
    const opened = open(command);
    if (!opened.ok) return opened.refusal;
    handler = opened.value;
    return undefined;
  };
  return {
    onCommands(commands) {
      for (const command of commands) {
        if (isClosed) return;
        const refusal = handle(command);
        if (refusal !== undefined) stream.end(refusal);
      }
    },
    onSent: (events) => handler?.onSent(events),
    onHalfClose: () => (handler === undefined ? stream.end() : handler.onHalfClose()),
    onClose(unsent) {
      isClosed = true;
      handler?.onClose(unsent);
    },
  };
}

/** Converts a refusal to its protobuf message. */
export function refusalMessage(refusal: Refusal): RefusalMessage {
  const { code, detail: message, retryAfterMs = 0, isEarly } = refusal;
  return create(RefusalSchema, { code, message, retryAfterMs: Math.ceil(retryAfterMs), isEarly });
}
