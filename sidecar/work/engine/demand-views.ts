/** Builds the snapshot of a DemandQueue. */
import { deadDroppedText, lastDeadOf } from "./dead-items.ts";
import { creditOf } from "./demand-links.ts";
import type { DemandState } from "./demand-state.ts";
import type { DemandProvider } from "./item.ts";
import { lackOfRoom } from "./lack-of-room.ts";
import { isTold } from "./past-trouble.ts";
import { progressAge } from "./progress.ts";
import type { DemandSnapshot, ItemProgress, ProviderSnapshot } from "./snapshot.ts";

/** Scans all providers and their leased items. */
export function demandSnapshot(state: DemandState, waiters: number, nowMs: number): DemandSnapshot {
  const { store, options } = state;
  const oldestSinceMs = store.ready.oldestSinceMs();
  const lacksRoom = lackOfRoom(state, nowMs);
  const lastDead = lastDeadOf(store, nowMs);
  const deadDropped = deadDroppedText(store, nowMs);
  return {
    name: state.name,
    counts: store.counts(),
    pendingItems: store.pendingItems,
    pendingBytes: store.pendingBytes,
    blockedItems: store.counts().ready - (state.paused ? 0 : store.ready.grantable),
    waiters,
    oldestReadyMs: oldestSinceMs === undefined ? 0 : Math.max(0, nowMs - oldestSinceMs),
    desiredProviders: options.desiredProviders,
    maxProviders: options.maxProviders,
    deficit: Math.max(0, options.desiredProviders - state.links.admittedCount),
    providers: [...state.links.providers()]
      .filter((provider) => provider.admitted)
      .map((provider) => providerSnapshot(state, provider)),
    progress: longestProgress(state, nowMs),
    ...(lacksRoom !== undefined && { lacksRoom }),
    ...(lastDead !== undefined && { lastDead }),
    ...(deadDropped !== undefined && { deadDropped }),
    ...(state.removed && { droppedInMs: Math.max(0, state.removedUntilMs - nowMs) }),
    ...(isTold(state.lastKeyedMs, nowMs) && { usesKeys: true }),
    paused: state.paused,
    draining: state.draining,
    totals: {
      ...state.counters,
      deadLettersDropped: store.deadLettersDropped,
      outcomesDropped: store.outcomesDropped,
    },
  };
}

function providerSnapshot(state: DemandState, provider: DemandProvider): ProviderSnapshot {
  const link = provider.link === undefined ? undefined : state.links.get(provider.link);
  return {
    nodeId: provider.nodeId,
    capability: provider.capability,
    ...(provider.rttMs !== undefined && { rttMs: provider.rttMs }),
    leased: provider.leased.size,
    credit: link === undefined ? 0 : creditOf(link),
  };
}

function longestProgress(state: DemandState, nowMs: number): ItemProgress | undefined {
  let longest: ItemProgress | undefined;
  for (const { leased } of state.links.providers()) {
    for (const { ticket, lease } of leased.values()) {
      if (lease?.startedAtMs === undefined || lease.progress === undefined) continue;
      const runningMs = nowMs - lease.startedAtMs;
      if (longest !== undefined && longest.runningMs >= runningMs) continue;
      longest = { ticket, runningMs, ...progressAge(lease.progress, nowMs) };
    }
  }
  return longest;
}
