/** Connects a queue to its file. queue-file.ts explains it. */
import type { Logger, WallClock } from "../../../runtime/index.ts";
import type { ContractNames } from "../../../runtime/pure/contract-names.ts";
import type { RestoredRecord } from "../jobs/state-records.ts";
import type { DemandQueue } from "../queue/demand-queue.ts";
import type { SavedQueue } from "../replication/index.ts";
import { queueFileOf, readQueueFile, removeQueueFile, writeQueueFile } from "./queue-file.ts";

export interface SavedQueueComponents {
  /** @default queues in memory end with their last node */
  readonly queueFolder?: string | undefined;
  readonly wallClock: WallClock;
  readonly logger: Logger;
}

/** @returns undefined if the node has no folder for queues, as in a pod. */
export function savedQueueOf(
  { queueFolder, wallClock, logger }: SavedQueueComponents,
  demand: string,
  contract: () => ContractNames,
): SavedQueue | undefined {
  if (!queueFolder) return undefined;
  const path = queueFileOf(queueFolder, demand);
  return {
    read(nowMs) {
      const nowEpochMs = wallClock.nowEpochMs();
      const found: Omit<RestoredRecord, "recordedAtMs">[] = [];
      const header = readQueueFile(path, ({ kind, sequence }) => {
        if (kind.case !== undefined) found.push({ record: kind, sequence: Number(sequence) });
      });
      if (header === undefined) return undefined;
      const { queueId, finishedSince, lastSequence, lastOutcome, savedEpochMs } = header;
      const recordedAtMs = nowMs - Math.max(0, nowEpochMs - savedEpochMs);
      const records = found.map(({ record, sequence }) => ({ record, recordedAtMs, sequence }));
      const numbers = { lastSequence, lastOutcome };
      return { queueId, finishedSince, savedEpochMs, numbers, records };
    },
    remove: () => removeQueueFile(path),
    write(queue, { queueId, finishedSince = queueId }, nowMs) {
      const sequences = queue.sequences();
      const { request, response } = contract();
      const jobs = { unfinishedJobs: queue.unfinishedJobs, deadJobs: queue.deadJobs };
      const times = { queueId, finishedSince, savedEpochMs: wallClock.nowEpochMs() };
      const header = { request, response, ...times, ...queue.numbers, ...jobs };
      try {
        if (sequences.length === 0) removeQueueFile(path);
        else writeQueueFile(path, header, recordsOf(queue, sequences, nowMs));
        return true;
      } catch (error) {
        logger.error({ demand, err: error, path, ...jobs }, "the queue cannot be saved");
        return false;
      }
    },
  };
}

function* recordsOf(queue: DemandQueue, sequences: readonly number[], nowMs: number) {
  for (const sequence of sequences) {
    const kind = queue.record(sequence, nowMs);
    if (kind !== undefined) yield { sequence: BigInt(sequence), kind };
  }
}
