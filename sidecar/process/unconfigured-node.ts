import type { NodeService } from "../node/ports.ts";
import { notConfigured, type Result } from "../refusals/refusal.ts";
import type { Health } from "../../runtime/index.ts";

/** A node without a configuration, which refuses every call. */
export function unconfiguredNode(health: Health): NodeService {
  const refuse = (): Result<never> => ({ ok: false, refusal: notConfigured });
  const refuseLater = (): Promise<Result<never>> => Promise.resolve(refuse());
  return {
    configured: false,
    work: {
      contractOf: () => undefined,
      demands: () => [],
      demand: refuse,
      describe: (own) => Promise.resolve(own),
      add: refuseLater,
      item: refuseLater,
      watch: () => false,
      unwatch: () => undefined,
      clocks: () => ({ nowMs: 0, nowEpochMs: 0 }),
      addsMayWait: () => false,
      items: refuseLater,
      explain: refuseLater,
      waitForItem: refuseLater,
      cancel: refuseLater,
      redrive: refuseLater,
      bulk: refuseLater,
      setPaused: refuseLater,
      batch: refuseLater,
      liftHolds: refuseLater,
      subscribeOutcomes: refuse,
      countReader: () => undefined,
      capabilities: () => [],
      capability: refuse,
      pull: refuseLater,
      settle: refuseLater,
      capabilityOfLease: () => undefined,
      checkpointOf: refuse,
      openPresence: refuse,
      reportNotReady: () => undefined,
      reportRefusedResult: () => undefined,
      setRestarting: () => undefined,
      onLeaseEnded: () => () => undefined,
    },
    sessions: {
      tiers: () => [],
      tier: refuse,
      sessions: refuse,
    },
    peers: () => [],
    readiness: () => health.readiness(),
    drain: () => Promise.resolve(),
  };
}
