/** Converts item views to and from the messages in which one pod returns them to another. */
import { create } from "@bufbuild/protobuf";
import { type Item, ItemSchema } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import {
  attemptsFromRecord,
  attemptsToRecord,
  itemStates,
  outcomeFromRecord,
  outcomeToRecord,
} from "../engine/index.ts";
import { attemptViewOf } from "../item-view.ts";
import type { ItemView } from "../work-service.ts";

const noBytes: Uint8Array = new Uint8Array();

/** @param nowEpochMs the time of this node's wall clock. */
export function itemMessageOf(item: ItemView, nowEpochMs: number): Item {
  const { attempts, progress, outcome, request, lastAttempts = [] } = item;
  return create(ItemSchema, {
    ticket: item.ticket,
    state: item.state,
    priority: item.priority,
    acquired: attempts.acquired,
    failed: attempts.failed,
    createdMsAgo: nowEpochMs - item.createdAtMs,
    provider: item.provider,
    progress: progress && { text: progress.text, reportedMsAgo: progress.ageSeconds * 1_000 },
    outcome: outcome && outcomeToRecord(outcome),
    request: request ?? noBytes,
    ...attemptsToRecord(lastAttempts, nowEpochMs),
  });
}

/** @returns undefined if this version does not know the item's state. */
export function itemViewOfMessage(
  item: Item,
  demand: string,
  nowEpochMs: number,
): ItemView | undefined {
  const { progress, request } = item;
  const outcome = outcomeFromRecord(item.outcome);
  const state = itemStates.find((known) => known === item.state);
  if (state === undefined) return undefined;
  return {
    ticket: item.ticket,
    demand,
    state,
    priority: item.priority,
    attempts: { acquired: item.acquired, failed: item.failed },
    createdAtMs: Math.round(nowEpochMs - item.createdMsAgo),
    ...(item.provider !== undefined && { provider: item.provider }),
    ...(progress !== undefined && {
      progress: { text: progress.text, ageSeconds: progress.reportedMsAgo / 1_000 },
    }),
    ...(outcome !== undefined && { outcome }),
    ...(state === "dead" && { request }),
    lastAttempts: attemptsFromRecord(item, nowEpochMs).map((it) => attemptViewOf(it, 0)),
  };
}
