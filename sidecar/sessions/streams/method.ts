/** The method of `spillway.app.v1.SessionService`, for the sidecar and for the SDK. */
import {
  type SessionCommand,
  type SessionEvent,
  SessionService,
  SessionsRequestSchema,
  SessionsResponseSchema,
} from "../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import { batchCodec, methodPath, type StreamMethod } from "../../http/grpc/stream.ts";

/** Reads and changes sessions. */
export const sessionsMethod: StreamMethod<SessionCommand, SessionEvent> = {
  path: methodPath(SessionService.method.sessions),
  commands: batchCodec(
    SessionsRequestSchema,
    (commands) => ({ commands }),
    ({ commands }) => commands,
  ),
  events: batchCodec(
    SessionsResponseSchema,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};
