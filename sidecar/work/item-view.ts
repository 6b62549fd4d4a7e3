/** Converts the snapshots of the engines into the views of the API. */
import type {
  CapabilityView,
  DemandView,
  ItemView,
  ProgressView,
  ScheduleView,
} from "./work-service.ts";
import {
  type Attempt,
  type CapabilitySnapshot,
  type DemandSnapshot,
  type ItemSnapshot,
  type LastDead,
  type ProgressAge,
  progressAge,
  type ScheduleStatus,
} from "./engine/index.ts";
import type { WorkContract } from "../contract/work-contract.ts";

/**
 * Both clocks, read at the same moment. Engines use monotonic time, and responses contain dates.
 */
export interface ClockReadings {
  readonly nowMs: number;
  readonly nowEpochMs: number;
}

export function itemViewOf(item: ItemSnapshot, demand: string, clocks: ClockReadings): ItemView {
  return {
    ticket: item.ticket,
    demand,
    state: item.state,
    attempts: { acquired: item.acquired, failed: item.failed },
    priority: item.priority,
    createdAtMs: Math.round(clocks.nowEpochMs - (clocks.nowMs - item.createdAtMs)),
    provider: item.provider,
    ...(item.progress === undefined
      ? {}
      : { progress: progressViewOf(progressAge(item.progress, clocks.nowMs)) }),
    outcome: item.outcome,
  };
}

/** @param offsetMs Unix time minus the time on the attempt's clock. */
export function attemptViewOf(attempt: Attempt, offsetMs: number): Attempt {
  const startedAtMs = Math.round(attempt.startedAtMs + offsetMs);
  return { ...attempt, startedAtMs, durationMs: Math.round(attempt.durationMs) };
}

function progressViewOf({ text, ageMs }: ProgressAge): ProgressView {
  return { text, ageSeconds: ageMs / 1_000 };
}

function lastDeadViewOf({ ticket, code, ageMs }: LastDead): NonNullable<DemandView["lastDead"]> {
  return { ticket, code, ageSeconds: ageMs / 1_000 };
}

function scheduleViewOf({ lastEpochMs, nextEpochMs, ...status }: ScheduleStatus): ScheduleView {
  const [last, next] = [lastEpochMs, nextEpochMs].map((ms) => new Date(ms).toJSON() ?? undefined);
  return { ...status, last: status.added + status.skipped > 0 ? last : undefined, next };
}

export function demandViewOf(snapshot: DemandSnapshot, contract: WorkContract): DemandView {
  const { counts, progress, lastDead, deadDropped, droppedInMs } = snapshot;
  return {
    name: snapshot.name,
    request: contract.request,
    response: contract.response,
    counts,
    oldestReadySeconds: snapshot.oldestReadyMs / 1_000,
    desiredProviders: snapshot.desiredProviders,
    maxProviders: snapshot.maxProviders,
    deficit: snapshot.deficit,
    providers: snapshot.providers.map((provider) => ({
      id: provider.nodeId,
      leased: provider.leased,
      credit: provider.credit,
      rttMs: provider.rttMs,
    })),
    ...(progress === undefined
      ? {}
      : {
          progress: {
            ...progressViewOf(progress),
            ticket: progress.ticket,
            runningSeconds: progress.runningMs / 1_000,
          },
        }),
    lacksRoom: snapshot.fullRefusals,
    ...(lastDead === undefined ? {} : { lastDead: lastDeadViewOf(lastDead) }),
    deadDropped,
    ...(droppedInMs === undefined ? {} : { droppedInSeconds: droppedInMs / 1_000 }),
    limited: snapshot.limited,
    ...(snapshot.schedules && { schedules: snapshot.schedules.map(scheduleViewOf) }),
    usesKeys: snapshot.usesKeys,
    paused: snapshot.paused,
  };
}

export function capabilityViewOf(
  snapshot: CapabilitySnapshot,
  contract: WorkContract,
): CapabilityView {
  return {
    name: snapshot.name,
    request: contract.request,
    response: contract.response,
    running: snapshot.running,
    slots: snapshot.slots,
    demands: snapshot.demands.map(({ nodeId, demand, state, score, rttMs, reason }) => ({
      demand,
      node: nodeId,
      state,
      score,
      rttMs,
      reason,
    })),
    notDelivering: snapshot.notDelivering,
    lostLeases: snapshot.lostLeases,
    refusedResults: snapshot.refusedResults,
  };
}
