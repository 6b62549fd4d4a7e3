import {
  type Obstacle,
  ObstacleKind,
  type ToDemand,
} from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { toDemand } from "./messages.ts";
import { oneLine } from "./one-line.ts";

/** A demand retains at most this many characters of the detail. */
const maxDetailLength = 256;

/** Why an application with push delivery cannot accept items. Providers report this to demands. */
export interface ApplicationObstacle {
  readonly kind: "notListening" | "notReady";
  /** The application's port. */
  readonly port: number;
  /** One clause for a person. */
  readonly detail: string;
}

export function sameObstacle(
  left: ApplicationObstacle | undefined,
  right: ApplicationObstacle | undefined,
): boolean {
  return left?.kind === right?.kind && left?.port === right?.port && left?.detail === right?.detail;
}

/** Builds the provider's message. Undefined means that the application is ready again. */
export function obstacleMessage(obstacle: ApplicationObstacle | undefined): ToDemand {
  const { port = 0, detail = "" } = obstacle ?? {};
  return toDemand({
    case: "obstacle",
    value: { $typeName: "spillway.work.v1.Obstacle", kind: kindOf(obstacle), port, detail },
  });
}

/** Reads the message at the demand. An unknown kind from a newer version counts as `notReady`. */
export function obstacleOf({ kind, port, detail }: Obstacle): ApplicationObstacle | undefined {
  if (kind === ObstacleKind.UNSPECIFIED) return undefined;
  return {
    kind: kind === ObstacleKind.NOT_LISTENING ? "notListening" : "notReady",
    port,
    detail: oneLine(detail, maxDetailLength),
  };
}

function kindOf(obstacle: ApplicationObstacle | undefined): ObstacleKind {
  if (obstacle === undefined) return ObstacleKind.UNSPECIFIED;
  return obstacle.kind === "notListening" ? ObstacleKind.NOT_LISTENING : ObstacleKind.NOT_READY;
}
