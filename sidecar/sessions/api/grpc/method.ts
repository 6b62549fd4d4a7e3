/** The method of `spillway.app.v1.SessionService`, for the sidecar and for the SDK. */
import {
  sessionsRequestCodec,
  sessionsResponseCodec,
} from "../../../../proto/gen/codecs/app-sessions.ts";
import {
  type SessionCommand,
  type SessionEvent,
  SessionService,
} from "../../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import { batchCodec, methodPath, type StreamMethod } from "../../../http/grpc/stream.ts";

/** Reads and changes sessions. */
export const sessionsMethod: StreamMethod<SessionCommand, SessionEvent> = {
  path: methodPath(SessionService.method.sessions),
  commands: batchCodec(
    sessionsRequestCodec,
    (commands) => ({ commands }),
    ({ commands }) => commands,
    { copies: true },
  ),
  events: batchCodec(
    sessionsResponseCodec,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};
