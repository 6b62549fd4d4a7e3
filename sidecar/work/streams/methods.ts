/** The two methods of `spillway.app.v1.WorkService`, for the sidecar and for the SDK. */
import {
  type ProduceCommand,
  type ProduceEvent,
  ProduceRequestSchema,
  ProduceResponseSchema,
  type WorkCommand,
  type WorkEvent,
  WorkRequestSchema,
  WorkResponseSchema,
  WorkService,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { batchCodec, pathOf, type StreamMethod } from "../../http/grpc/stream.ts";

/** Adds items and receives their outcomes. */
export const produceMethod: StreamMethod<ProduceCommand, ProduceEvent> = {
  path: pathOf(WorkService.method.produce),
  commands: batchCodec(
    ProduceRequestSchema,
    (commands) => ({ commands }),
    ({ commands }) => commands,
  ),
  events: batchCodec(
    ProduceResponseSchema,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};

/** Takes items and settles them. */
export const workMethod: StreamMethod<WorkCommand, WorkEvent> = {
  path: pathOf(WorkService.method.work),
  commands: batchCodec(
    WorkRequestSchema,
    (commands) => ({ commands }),
    ({ commands }) => commands,
  ),
  events: batchCodec(
    WorkResponseSchema,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};
