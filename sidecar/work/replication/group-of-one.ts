/** A pod that has its own queue, and is its own authority. queue-pod.ts explains it. */
import type { Member, Term } from "../../terms/queue-term.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import type { QueuePodInput } from "./pod-events.ts";
import type { PodOutbox } from "./pod-outbox.ts";
import type { ReplicaLog, StoredReplica } from "./replica-log.ts";

/** The term of a group of one. The queue retains its id unless its disk is new or damaged. */
export function ownTerm(primary: Member, stored: StoredReplica | undefined): Term {
  const { queueId: storedId = 0, version } = stored?.state ?? {};
  const isIntact = storedId > 0 && stored?.writers.length !== 0;
  const queueId = isIntact ? storedId : Math.max(primary.incarnation, storedId + 1);
  const number = (version?.primarySince ?? 0) + 1;
  return { number, queueId, primary, primarySince: number, backup: undefined };
}

interface OwnQueue {
  readonly queue: DemandQueue;
  readonly log: ReplicaLog | undefined;
  readonly outbox: PodOutbox;
}

/** @returns false if a group of one takes the input like any other primary. */
export function takeAsGroupOfOne(own: OwnQueue, input: QueuePodInput, nowMs: number): boolean {
  const { queue, log, outbox } = own;
  if (input.type === "add") {
    const { call, request, caller } = input;
    const refusal = log?.admit(request.length, nowMs);
    // The reply must not wait for that disk. Only a repeat may already have its job.
    if (refusal === undefined) queue.take(input, nowMs);
    else if (caller?.origin?.isRepeat === true) queue.take({ ...input, refusal }, nowMs);
    else outbox.push({ type: "reply", call, reply: { kind: "refused", refusal } });
  } else if (input.type === "addCancelled" || input.type === "drain" || input.type === "close") {
    if (input.type === "close") log?.close();
    queue.take(input, nowMs);
  } else {
    return input.type === "podMessage";
  }
  return true;
}
