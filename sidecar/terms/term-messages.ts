/** Converts terms, and the related reports of pods and the operator, to and from messages. */
import { create } from "@bufbuild/protobuf";
import {
  type QueueStatus,
  QueueStatusSchema,
  type TermNotice as NoticeMessage,
  TermNoticeSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import type { Term as TermMessage } from "../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { DemandPod, Member, Term } from "./queue-term.ts";
import type { PodStatus, TermNotice } from "./term-authority.ts";

/** @returns undefined if the message is not a valid term. */
export function termFromMessage(message: TermMessage): Term | undefined {
  const { number, queueId, primary, primarySince, backup, finishedSince } = message;
  const isValid = [number, queueId, primarySince].every((it) => Number.isSafeInteger(it) && it > 0);
  if (!isValid || primary === undefined) return undefined;
  const members = { primary: memberOf(primary), backup: backup && memberOf(backup) };
  const hasFinished = Number.isSafeInteger(finishedSince) && finishedSince > 0;
  return { number, queueId, primarySince, ...members, ...(hasFinished && { finishedSince }) };
}

export function memberOf({ nodeId, incarnation }: Member): Member {
  return { nodeId, incarnation };
}

export function statusToMessage(demandUid: string, { report, request }: PodStatus): QueueStatus {
  return create(QueueStatusSchema, {
    demandUid,
    ...report,
    request: request && {
      afterNumber: request.after.number,
      afterQueueId: request.after.queueId,
      primary: request.primary,
      backup: request.backup,
    },
  });
}

/** The caller must have checked the numbers and node ids. */
export function statusFromMessage(message: QueueStatus): PodStatus {
  const { term, replica, isCurrent, isFinal, isStopping, hasLeft, deadJobs, request } = message;
  const report = {
    term: term && termFromMessage(term),
    replica: replica && { primarySince: replica.primarySince, tick: replica.tick },
    isCurrent,
    isFinal,
    isStopping,
    ...(message.isFilling && { isFilling: true }),
    ...(message.hasState !== undefined && { hasState: message.hasState }),
    ...(hasLeft && { hasLeft, deadJobs }),
  };
  if (request?.primary === undefined) return { report };
  const after = { number: request.afterNumber, queueId: request.afterQueueId };
  const backup = request.backup && memberOf(request.backup);
  return { report, request: { after, primary: memberOf(request.primary), backup } };
}

export function noticeToMessage(demandUid: string, notice: TermNotice): NoticeMessage {
  const { term, pods, isPodStarting = false } = notice;
  return create(TermNoticeSchema, {
    demandUid,
    term,
    isPodStarting,
    pods: pods.map(({ state, ...pod }) => ({
      ...pod,
      isStopping: state === "stopping",
      hasEnded: state === "ended",
    })),
  });
}

/** @returns undefined if the message has no valid term. */
export function noticeFromMessage(message: NoticeMessage): TermNotice | undefined {
  const term = message.term && termFromMessage(message.term);
  const pods = message.pods.map((pod): DemandPod => {
    const { hasEnded, isStopping, isEligible, isOfKubernetesJob, isStandby, startedAtMs, host } =
      pod;
    const state = hasEnded ? "ended" : isStopping ? "stopping" : "running";
    const tier = {
      ...(isOfKubernetesJob && { isOfKubernetesJob }),
      ...(isStandby && { isStandby }),
    };
    return { ...memberOf(pod), state, isEligible, ...tier, startedAtMs, host };
  });
  return term && { term, pods, ...(message.isPodStarting && { isPodStarting: true }) };
}
