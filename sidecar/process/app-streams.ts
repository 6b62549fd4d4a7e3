/** All gRPC methods of the application API. */
import type { Logger, Timers } from "../../runtime/index.ts";
import { type StreamRoute, streamRoute } from "../http/grpc/server-call.ts";
import type { NodeService } from "../node/ports.ts";
import { sessionsMethod } from "../sessions/api/grpc/method.ts";
import { sessionsHandler } from "../sessions/api/grpc/sessions-stream.ts";
import { produceMethod, workMethod } from "../work/api/grpc/methods.ts";
import { produceHandler } from "../work/api/grpc/produce-stream.ts";
import { workHandler } from "../work/api/grpc/work-stream.ts";

export interface AppStreamComponents {
  /** Its services are read when a stream opens, which is after the first configuration. */
  readonly node: Pick<NodeService, "work" | "sessions">;
  readonly timers: Timers;
  readonly logger: Logger;
}

export function appStreams({ node, timers, logger }: AppStreamComponents): readonly StreamRoute[] {
  return [
    streamRoute({
      ...produceMethod,
      createHandler: (stream) => produceHandler(stream, { work: node.work, timers }),
    }),
    streamRoute({
      ...workMethod,
      createHandler: (stream) => workHandler(stream, { work: node.work, timers }),
      survivesStalls: true,
    }),
    streamRoute({
      ...sessionsMethod,
      createHandler: (stream) => sessionsHandler(stream, { sessions: node.sessions, logger }),
    }),
  ];
}
