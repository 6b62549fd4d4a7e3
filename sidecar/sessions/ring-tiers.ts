/**
 * Stands in for the operator. It runs a `RingHost` for each tier that needs one, and gives `Tiers`
 * the members, fronts and relays as they become known.
 */
import { hash } from "node:crypto";
import { rmSync } from "node:fs";
import {
  readSettings,
  type SessionTierSettings,
  sessionTierSettings,
} from "../../resources/settings/index.ts";
import type { Health } from "../../runtime/index.ts";
import { type Result, refusal } from "../refusals/refusal.ts";
import type { GossipHost } from "../peers/gossip-host.ts";
import { NamedChannels } from "../peers/named-channels.ts";
import { membersOf } from "./ring/index.ts";
import { RingAdmin } from "./membership/ring-admin.ts";
import {
  RingHost,
  type RingHostComponents,
  type RingOptions,
  ringService,
} from "./membership/ring-host.ts";
import { isIntact } from "./store/flushed-file.ts";
import type { SessionService, TierSessions } from "./service/session-service.ts";
import type { TierView } from "./service/session-values.ts";
import { damagedSuffix, storePathOf } from "./relief/store-path.ts";
import type { TierResource } from "./service/tier-resource.ts";
import type { Tiers } from "./tiers.ts";

export interface RingTiersComponents extends Omit<RingHostComponents, "served" | "hasStore"> {
  readonly gossip: RingHostComponents["gossip"] & Pick<GossipHost, "describe">;
  readonly health: Pick<Health, "set">;
}

interface Ring {
  readonly host: RingHost;
  tier: TierResource & { readonly ring: RingOptions };
  problem?: string | undefined;
}

const refreshMs = 100;
/** The problems of a start are logged only if they last. */
const quietStartMs = 3_000;

/** The tiers of a node that finds its peers by gossip. */
export class RingTiers implements SessionService {
  readonly #tiers: Tiers;
  readonly #components: RingTiersComponents & RingHostComponents;
  readonly #rings = new Map<string, Ring>();
  readonly #closing = new AbortController();
  readonly #logFromMs: number;
  #others: readonly TierResource[] = [];
  /** Describes what `Tiers` was last configured with. */
  #applied: string | undefined;
  #cancelRefresh: () => void = () => undefined;

  constructor(tiers: Tiers, components: RingTiersComponents) {
    this.#tiers = tiers;
    const served = new NamedChannels(components.neighbourhood.channels, ringService);
    const hasStore = (tier: string): boolean =>
      isIntact(this.#storeOf(tier), components.self.nodeId);
    this.#components = { ...components, served, hasStore };
    this.#logFromMs = components.clock.nowMs() + quietStartMs;
  }

  /** The rings of which this node is a relief node. */
  rings(): readonly RingAdmin[] {
    const { self, clock, timers } = this.#components;
    const components = { self: self.nodeId, clock, timers, signal: this.#closing.signal };
    return [...this.#rings.values()].flatMap(({ host }) =>
      host.consensus === undefined ? [] : new RingAdmin(host, host.consensus, components),
    );
  }

  /** Like `Tiers.configure`. @throws {NodeError} `START_FAILED` if a ring's file is damaged. */
  configure(tiers: readonly TierResource[]): Promise<void> {
    const { gossip, health } = this.#components;
    for (const [name, { host, tier }] of this.#rings) {
      const ring = tiers.find((it) => it.name === name)?.ring;
      if (ring !== undefined && rolesOf(ring) === rolesOf(tier.ring)) continue;
      host.close();
      health.set(`ring ${name}`, undefined);
      this.#rings.delete(name);
    }
    for (const { ring, ...tier } of tiers) {
      if (ring === undefined) continue;
      const { name } = tier;
      const host = this.#rings.get(name)?.host ?? new RingHost(name, ring, this.#components);
      host.configure(ring);
      this.#rings.set(name, { host, tier: { ...tier, ring } });
    }
    this.#others = tiers.filter(({ ring }) => ring === undefined);
    gossip.describe({ services: [...this.#rings.values()].flatMap(({ host }) => host.services) });
    this.#applied = undefined;
    return this.#refresh();
  }

  tiers(): readonly TierView[] {
    return this.#tiers.tiers();
  }

  tier(name: string): Result<TierView> {
    return this.#orWaiting(name, this.#tiers.tier(name));
  }

  sessions(name: string): Result<TierSessions> {
    return this.#orWaiting(name, this.#tiers.sessions(name));
  }

  /** Does not close the tiers. */
  close(): void {
    this.#closing.abort();
    this.#cancelRefresh();
    for (const { host } of this.#rings.values()) host.close();
  }

  #orWaiting<T>(name: string, result: Result<T>): Result<T> {
    const ring = result.ok ? undefined : this.#rings.get(name);
    if (ring?.tier.ring.part.front !== true) return result;
    const problem = ring.host.problem ?? "its table is being created. Try again in a second";
    return refusal("SESSIONS_AWAY", `The SessionTier ${name} cannot be used: ${problem}.`);
  }

  async #refresh(): Promise<void> {
    const rings = [...this.#rings.values()];
    this.#cancelRefresh();
    if (rings.length > 0) {
      this.#cancelRefresh = this.#components.timers.after(refreshMs, () => void this.#refresh());
    }
    const stores = this.#tiers.reliefStates;
    for (const ring of rings) {
      ring.host.refresh(stores.find(({ name }) => name === ring.tier.name)?.syncedEpoch ?? 0);
      this.#report(ring);
    }
    const applied = JSON.stringify(
      rings.map(({ host }) => [host.epoch, host.relays, host.policy, host.consensus?.isConfirmed]),
    );
    if (applied === this.#applied) return;
    this.#applied = applied;
    await this.#tiers.configure([
      ...this.#others,
      ...rings.flatMap((it) => this.#tierOf(it) ?? []),
    ]);
    for (const { host } of this.#rings.values()) {
      if (host.consensus !== undefined && !host.isMember) this.#deleteStore(host.tier);
    }
  }

  #report(ring: Ring): void {
    const { health, logger, clock } = this.#components;
    const { tier, problem } = ring.host;
    health.set(`ring ${tier}`, problem && `SessionTier ${tier}: ${problem}`);
    if (problem === ring.problem || clock.nowMs() < this.#logFromMs) return;
    ring.problem = problem;
    if (problem !== undefined) logger.warn({ tier, reason: problem }, "a SessionTier is not ready");
  }

  /** Undefined while this node can take none of its roles. */
  #tierOf({ host, tier }: Ring): TierResource | undefined {
    const { epoch, relays } = host;
    const { part } = tier.ring;
    const self = this.#components.self.nodeId;
    const settings = part.certificates ? tier.settings : learnedSettings(host, tier.settings);
    const isFront = part.front && host.mayBe("fronts", self);
    const isStoring =
      host.isMember && host.consensus?.isConfirmed === true && host.mayBe("relief", self);
    if (epoch === undefined || settings === undefined) return undefined;
    if (!isFront && !isStoring && !part.relay) return undefined;
    const running = [...membersOf(epoch)].filter((it) =>
      it === self ? isStoring : host.mayBe("relief", it),
    );
    const participants = {
      epoch,
      relays,
      nodes: new Map(running.map((it) => [it, it])),
      fronts: { has: (it: string) => (it === self ? isFront : host.mayBe("fronts", it)) },
      hashSeed: settings.table.hashSeed ?? hash("sha256", epoch.ringId).slice(0, 16),
    };
    return { name: tier.name, settings, participants };
  }

  #storeOf(tier: string): string {
    return storePathOf(this.#components.stateFolder, tier);
  }

  /** A node that was removed must not keep sessions, or come back with outdated ones. */
  #deleteStore(tier: string): void {
    try {
      for (const end of ["", "-lock", damagedSuffix])
        rmSync(this.#storeOf(tier) + end, { force: true });
    } catch (err) {
      this.#components.logger.error(
        { err, tier },
        "cannot delete the sessions of a ring that this node has left",
      );
    }
  }
}

function rolesOf({ part: { front, relief, relay, zone } }: RingOptions): string {
  return JSON.stringify([front, relief, relay, zone]);
}

/** The settings of the ring, with this node's own size of the cache. */
function learnedSettings(
  { policy }: RingHost,
  { table: { entryCount } }: SessionTierSettings,
): SessionTierSettings | undefined {
  try {
    const read = readSettings(sessionTierSettings, JSON.parse(policy?.spec ?? ""), "manifest");
    return read.ok ? { ...read.value, table: { ...read.value.table, entryCount } } : undefined;
  } catch {
    return undefined;
  }
}
