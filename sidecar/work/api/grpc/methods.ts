/** The two methods of `spillway.app.v1.WorkService`, for the sidecar and for the SDK. */
import {
  produceRequestCodec,
  produceResponseCodec,
  workRequestCodec,
  workResponseCodec,
} from "../../../../proto/gen/codecs/app-work.ts";
import {
  type ProduceCommand,
  type ProduceEvent,
  type WorkCommand,
  type WorkEvent,
  WorkService,
} from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import {
  batchCodec,
  methodPath,
  type StreamMethod,
  withSpares,
} from "../../../http/grpc/stream.ts";

/** Adds jobs and receives their outcomes. */
export const produceMethod: StreamMethod<ProduceCommand, ProduceEvent> = {
  path: methodPath(WorkService.method.produce),
  commands: withSpares(
    batchCodec(
      produceRequestCodec,
      (commands) => ({ commands }),
      ({ commands }) => commands,
    ),
    // `ProgramContract.accept` copies the request of an add at once.
    ({ kind }) => kind.case === "add",
  ),
  events: batchCodec(
    produceResponseCodec,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};

/** Takes jobs and settles them. */
export const workMethod: StreamMethod<WorkCommand, WorkEvent> = {
  path: methodPath(WorkService.method.work),
  commands: batchCodec(
    workRequestCodec,
    (commands) => ({ commands }),
    ({ commands }) => commands,
  ),
  events: batchCodec(
    workResponseCodec,
    (events) => ({ events }),
    ({ events }) => events,
  ),
};
