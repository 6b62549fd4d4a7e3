/** Refusals of an operator that accepts no streams at all. */
import { type Refusal, RefusalCode } from "../../proto/gen/spillway/control/v1/control_pb.ts";
import { controlLimits } from "./control-limits.ts";
import { refusal } from "./refusal.ts";

/** @param leaderAddress `IP:PORT`, or undefined if the leader is not known. */
export function notLeader(leaderAddress: string | undefined): Refusal {
  if (leaderAddress === undefined) {
    const message = "This operator is not the leader, and it does not know the leader. Try again.";
    return refusal(RefusalCode.NOT_LEADER, message, { retryAfterMs: 500 });
  }
  const message = `This operator is not the leader. Connect to ${leaderAddress}.`;
  return refusal(RefusalCode.NOT_LEADER, message, { leaderAddress });
}

/**
 * The operator is shutting down. A few sidecars may reconnect at once; many must spread out.
 * @param streams The number of streams that end.
 */
export function stopping(streams: number): Refusal {
  const message = "This operator is shutting down. Connect to the new leader.";
  const isFew = streams <= controlLimits.maxImmediateReconnects;
  return refusal(RefusalCode.STOPPING, message, isFew ? {} : { retryAfterMs: 1_000 });
}
