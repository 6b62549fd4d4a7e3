/** The method of `spillway.app.v1.SessionService`, for the sidecar and for the SDK. */
import {
  type SessionCommand,
  type SessionEvent,
  SessionService,
  SessionsRequestSchema,
  SessionsResponseSchema,
} from "../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import { batchCodec, pathOf, type StreamMethod } from "../../http/grpc/stream.ts";

/** Reads and changes sessions. */
export const sessionsMethod: StreamMethod<SessionCommand, SessionEvent> = {
  path: pathOf(SessionService.method.sessions),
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
