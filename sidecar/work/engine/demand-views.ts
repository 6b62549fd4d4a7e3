/** Builds the snapshot of a DemandQueue. */
import { formatSeconds } from "../../../runtime/pure/duration-format.ts";
import { creditOf } from "./demand-channels.ts";
import type { DemandState } from "./demand-state.ts";
import type { DemandProvider } from "./item.ts";
import { failureOf } from "./item-attempts.ts";
import type { ItemStore } from "./item-store.ts";
import { oneLine } from "./one-line.ts";
import { formatFullRefusals } from "./queue-full.ts";
import { isRecent } from "./recent-errors.ts";
import { progressAge } from "./progress.ts";
import type { DemandSnapshot, ItemProgress, LastDead, ProviderSnapshot } from "./snapshot.ts";

/** Status shows at most this many characters of an application's error code. */
const maxCodeLength = 64;

/** Scans all providers and their leased items. */
export function demandSnapshot(state: DemandState, waiters: number, nowMs: number): DemandSnapshot {
  const { store, options } = state;
  const oldestSinceMs = store.ready.oldestSinceMs();
  const { maxItems, maxBytes } = options.queue;
  const fill = Math.max(store.pendingItems / maxItems, store.pendingBytes / maxBytes);
  const fullRefusals = formatFullRefusals(state, nowMs);
  const lastDead = lastDeadOf(store, nowMs);
  const deadDropped = formatDeadDropped(store, nowMs);
  const limited = store.limiter.limited(nowMs);
  const schedules = state.schedules.statuses();
  return {
    name: state.name,
    counts: store.counts(),
    pendingItems: store.pendingItems,
    pendingBytes: store.pendingBytes,
    fillPermille: Math.min(1_000, Math.round(fill * 1_000)),
    blockedItems:
      store.counts().ready - (state.options.paused ? 0 : store.limiter.runnableItems(nowMs)),
    ...(limited !== undefined && { limited }),
    ...(schedules.length > 0 && { schedules }),
    waiters,
    oldestReadyMs: oldestSinceMs === undefined ? 0 : Math.max(0, nowMs - oldestSinceMs),
    desiredProviders: options.desiredProviders,
    maxProviders: options.maxProviders,
    deficit: Math.max(0, options.desiredProviders - state.channels.admittedCount),
    providers: [...state.channels.providers()]
      .filter((provider) => provider.admitted)
      .map((provider) => providerSnapshot(state, provider)),
    progress: longestProgress(state, nowMs),
    ...(fullRefusals !== undefined && { fullRefusals }),
    ...(lastDead !== undefined && { lastDead }),
    ...(deadDropped !== undefined && { deadDropped }),
    ...(state.removed && { droppedInMs: Math.max(0, state.removedUntilMs - nowMs) }),
    ...(isRecent(state.lastKeyedMs, nowMs) && { usesKeys: true }),
    paused: state.options.paused,
    draining: state.draining,
    totals: {
      ...state.counters,
      deadLettersDropped: store.deadLettersDropped,
      outcomesDropped: store.outcomesDropped,
    },
  };
}

function providerSnapshot(state: DemandState, provider: DemandProvider): ProviderSnapshot {
  const channel =
    provider.channelId === undefined ? undefined : state.channels.get(provider.channelId);
  return {
    nodeId: provider.nodeId,
    capability: provider.capability,
    ...(provider.rttMs !== undefined && { rttMs: provider.rttMs }),
    leased: provider.leased.size,
    credit: channel === undefined ? 0 : creditOf(channel),
  };
}

function longestProgress(state: DemandState, nowMs: number): ItemProgress | undefined {
  let longest: ItemProgress | undefined;
  for (const { leased } of state.channels.providers()) {
    for (const { ticket, lease } of leased.values()) {
      if (lease?.startedAtMs === undefined || lease.progress === undefined) continue;
      const runningMs = nowMs - lease.startedAtMs;
      if (longest !== undefined && longest.runningMs >= runningMs) continue;
      longest = { ticket, runningMs, ...progressAge(lease.progress, nowMs) };
    }
  }
  return longest;
}

/** The most recent dead item. Undefined if no item that is still dead has died recently. */
function lastDeadOf(store: ItemStore, nowMs: number): LastDead | undefined {
  const last = store.lastDead();
  if (last === undefined || !isRecent(last.atMs, nowMs)) return undefined;
  const code = oneLine(failureOf(last.item)?.code ?? "", maxCodeLength);
  return { ticket: last.item.ticket, code, ageMs: nowMs - last.atMs };
}

/** @returns a clause and advice for status, or undefined if no dead item was dropped recently. */
function formatDeadDropped(store: ItemStore, nowMs: number): string | undefined {
  const { deadOverflowAtMs } = store;
  if (!isRecent(deadOverflowAtMs, nowMs)) return undefined;
  return (
    `the last one ${formatSeconds(nowMs - deadOverflowAtMs)} ago. Their work is lost. ` +
    "Redrive dead items sooner, or raise deadLetter.maxItems of the Demand. If the items are " +
    "large, raise the annotation spillway.dev/memory-limit"
  );
}
