/**
 * The node behind listeners that open before there is one: every call goes to the node of the
 * moment, and before the first configuration to one that refuses.
 */
import type { NodeService } from "../node/ports.ts";
import { notConfigured, type Result } from "../http/refusal.ts";
import type { Health } from "../../runtime/index.ts";

/** @param current the node of the moment. */
export function lateNode(current: () => NodeService): NodeService {
  return {
    get configured() {
      return current().configured;
    },
    get work() {
      return current().work;
    },
    get sessions() {
      return current().sessions;
    },
    peers: () => current().peers(),
    readiness: () => current().readiness(),
    drain: () => current().drain(),
  };
}

/** A node that has no configuration yet: it holds nothing and refuses everything. */
export function unconfiguredNode(health: Health): NodeService {
  const refuse = (): Result<never> => ({ ok: false, refusal: notConfigured });
  const refuseLater = (): Promise<Result<never>> => Promise.resolve(refuse());
  return {
    configured: false,
    work: {
      contractOf: () => undefined,
      demands: () => [],
      demand: refuse,
      add: refuseLater,
      item: refuseLater,
      hasItem: () => false,
      addsMayWait: () => false,
      items: refuseLater,
      explain: refuseLater,
      waitForItem: refuseLater,
      cancel: refuseLater,
      redrive: refuseLater,
      deadItems: refuseLater,
      subscribeOutcomes: refuse,
      acknowledge: () => undefined,
      countReader: () => undefined,
      capabilities: () => [],
      capability: refuse,
      pull: refuseLater,
      settle: refuseLater,
      capabilityOfLease: () => undefined,
      openPresence: refuse,
      tellObstacle: () => undefined,
      tellRefusedResult: () => undefined,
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
