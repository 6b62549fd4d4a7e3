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
import { batchCodec, methodPath, type StreamMethod } from "../../http/grpc/stream.ts";
import {
  produceCommands,
  produceEvents,
  withFastPath,
  workCommands,
  workEvents,
} from "./fast-path.ts";

/** Adds items and receives their outcomes. */
export const produceMethod: StreamMethod<ProduceCommand, ProduceEvent> = {
  path: methodPath(WorkService.method.produce),
  commands: withFastPath(
    produceCommands,
    batchCodec(
      ProduceRequestSchema,
      (commands) => ({ commands }),
      ({ commands }) => commands,
    ),
  ),
  events: withFastPath(
    produceEvents,
    batchCodec(
      ProduceResponseSchema,
      (events) => ({ events }),
      ({ events }) => events,
    ),
  ),
};

/** Takes items and settles them. */
export const workMethod: StreamMethod<WorkCommand, WorkEvent> = {
  path: methodPath(WorkService.method.work),
  commands: withFastPath(
    workCommands,
    batchCodec(
      WorkRequestSchema,
      (commands) => ({ commands }),
      ({ commands }) => commands,
    ),
  ),
  events: withFastPath(
    workEvents,
    batchCodec(
      WorkResponseSchema,
      (events) => ({ events }),
      ({ events }) => events,
    ),
  ),
};
