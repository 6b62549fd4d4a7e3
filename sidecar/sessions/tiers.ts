/** The session tiers that this node uses, and those whose sessions it keeps for other pods. */
import { realHostClock } from "../../runtime/clock.ts";
import { type Result, refusal } from "../http/refusal.ts";
import { PodSessions } from "./pod-sessions.ts";
import type { SessionService, TierSessions, TierView } from "./session-service.ts";
import { Reliefs, type SharingNetwork } from "./sharing/reliefs.ts";
import { SharedTier, type SharedTierOptions } from "./sharing/shared-tier.ts";
import { type TierComponents, TierHost } from "./tier-host.ts";
import {
  ownersOf,
  type SharedTierResource,
  type TierResource,
  type TierState,
} from "./tier-state.ts";

/** What they work with. */
export interface TiersComponents extends TierComponents {
  /** The way to the other pods of tiers that are shared. */
  readonly network: SharingNetwork;
}

/** A tier whose programs are in this pod. */
interface Front {
  readonly host: TierHost;
  readonly sessions: TierSessions;
  /** Undefined: the pod has sessions of its own. */
  readonly shared: SharedTier | undefined;
}

/** Keeps one host for each tier of the configuration. */
export class Tiers implements SessionService {
  readonly #components: TiersComponents;
  readonly #fronts = new Map<string, Front>();
  readonly #reliefs: Reliefs;

  constructor(components: TiersComponents) {
    this.#components = components;
    this.#reliefs = new Reliefs(components);
  }

  /** Those whose programs are in this pod, by name. */
  get fronts(): ReadonlyMap<string, Pick<Front, "host" | "shared">> {
    return this.#fronts;
  }

  /** Those whose sessions this node keeps for other pods. */
  get kept(): readonly TierState[] {
    return this.#reliefs.states();
  }

  /**
   * Takes over a list of tiers: new ones get a table, changed ones another, and that of missing
   * ones is removed. Settles when each is made or refused; `states` tells which.
   */
  async configure(tiers: readonly TierResource[]): Promise<void> {
    const { nodeId } = this.#components.network;
    const own = tiers.filter(({ sharing }) => {
      // Who only uses a tier is not told who else does.
      return sharing?.fronts.includes(nodeId) !== false || !ownersOf(sharing).has(nodeId);
    });
    const wanted = new Map(own.map((tier) => [tier.name, tier]));
    const removed = [...this.#fronts].filter(([name, front]) => {
      const tier = wanted.get(name);
      return tier === undefined || !front.host.isFor(tier);
    });
    for (const [name] of removed) this.#fronts.delete(name);
    await Promise.all([
      ...removed.map(async ([, { host, shared }]) => {
        shared?.close();
        await host.remove();
      }),
      ...own.map((tier) => this.#configureFront(tier)),
      this.#reliefs.configure(tiers.filter(isShared)),
    ]);
  }

  /**
   * What came of each tier: its table, or what is kept of it for other pods. One whose table is
   * being made is not among them.
   */
  states(): readonly TierState[] {
    const kept = this.kept.filter(({ name }) => !this.#fronts.has(name));
    return [...[...this.#fronts.values()].flatMap(({ host }) => host.state ?? []), ...kept];
  }

  tiers(): readonly TierView[] {
    return [...this.#fronts.values()].map(viewOf);
  }

  tier(name: string): Result<TierView> {
    const front = this.#fronts.get(name);
    return front === undefined ? this.#unknown(name) : { ok: true, value: viewOf(front) };
  }

  sessions(tier: string): Result<TierSessions> {
    const front = this.#fronts.get(tier);
    return front === undefined ? this.#unknown(tier) : { ok: true, value: front.sessions };
  }

  /** This node is about to end: pods whose sessions it keeps go to others. */
  leave(): Promise<void> {
    return this.#reliefs.leave();
  }

  /** Lets go of every table; they stay for the applications, and for the next start. */
  async close(): Promise<void> {
    for (const { shared } of this.#fronts.values()) shared?.close();
    const hosts = [...this.#fronts.values()].map(({ host }) => host.close());
    await Promise.all([...hosts, this.#reliefs.close()]);
  }

  #configureFront(tier: TierResource): Promise<void> {
    const front = this.#fronts.get(tier.name) ?? this.#newFront(tier);
    this.#fronts.set(tier.name, front);
    if (isShared(tier)) front.shared?.configure(sharedOptionsOf(tier));
    return front.host.configure(tier);
  }

  #newFront(tier: TierResource): Front {
    const host = new TierHost(tier, this.#components);
    if (!isShared(tier)) return { host, sessions: new PodSessions(host), shared: undefined };
    const { network, timers, logger, machineClock = realHostClock } = this.#components;
    const components = { timers, logger, machineClock, links: network.neighbourhood.links };
    const shared = new SharedTier(host, sharedOptionsOf(tier), components);
    return { host, sessions: shared, shared };
  }

  #unknown(name: string): ReturnType<typeof refusal> {
    const known = [...this.#fronts.keys()].slice(0, 10).join(", ") || "none";
    return refusal(
      "UNKNOWN_TIER",
      `This pod has no SessionTier ${name}. It has: ${known}. Check the name and the ` +
        "SessionTier's selector.",
    );
  }
}

function isShared(tier: TierResource): tier is SharedTierResource {
  return tier.sharing !== undefined;
}

function sharedOptionsOf({ settings, sharing }: SharedTierResource): SharedTierOptions {
  const { maxStalenessMs, relief, table } = settings;
  const { hashSeed, epoch, nodes } = sharing;
  const { entrySizeBytes } = table;
  return {
    hashSeed,
    epoch,
    nodes,
    entrySizeBytes,
    maxStalenessMs,
    gatewayUrl: relief?.gateway?.url,
  };
}

function viewOf({ host, shared }: Front): TierView {
  const { table, ...view } = host.view;
  if (shared === undefined) return { ...view, table };
  const silent = shared.isAway ? { notServing: "too few of its relief pods respond" } : {};
  return { ...silent, ...view, sharedTable: table };
}
