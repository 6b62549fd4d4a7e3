import type { NodeService } from "../node/ports.ts";
import { notConfigured } from "../refusals/refusal.ts";
import type { Health } from "../../runtime/index.ts";

/** A node without a configuration, which refuses every call. */
export function unconfiguredNode(health: Health): NodeService {
  const refuse = () => ({ ok: false, refusal: notConfigured }) as const;
  const refuseLater = () => Promise.resolve(refuse());
  return {
    configured: false,
    work: {
      contractOf: () => undefined,
      demands: () => [],
      demand: refuse,
      describe: (own) => Promise.resolve(own),
      add: refuseLater,
      call: refuseLater,
      watch: () => false,
      unwatch: () => undefined,
      clocks: () => ({ nowMs: 0, nowEpochMs: 0 }),
      expect: () => undefined,
      addsMayWait: () => false,
      subscribeOutcomes: refuse,
      countReader: () => undefined,
      capabilities: () => [],
      capability: refuse,
      pull: refuseLater,
      settle: refuseLater,
      hasBacklog: () => false,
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
