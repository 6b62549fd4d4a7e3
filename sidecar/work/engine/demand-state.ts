import type { Lease, ToProvider } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import { SettledStatus } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { DemandEffect } from "./demand-events.ts";
import type { WorkContract } from "../../contract/work-contract.ts";
import { type DemandLink, DemandLinks } from "./demand-links.ts";
import type { DemandOptions } from "./demand-options.ts";
import type { Item } from "./item.ts";
import { itemSnapshot } from "./item-snapshot.ts";
import { ItemStore } from "./item-store.ts";
import { KnownContracts } from "./known-contracts.ts";
import { maxNamed, settled, toProvider } from "./messages.ts";
import { Mismatches } from "./mismatches.ts";
import type { DemandComponents } from "./ports.ts";
import { Settlement } from "./settlement.ts";
import type { Tickets } from "./ticket.ts";

/** The counters of a queue. `DemandTotals` describes them. */
export interface DemandCounters {
  added: number;
  refused: number;
  refusedFull: number;
  granted: number;
  failed: number;
  lapsed: number;
  dead: number;
  staleVerbs: number;
  rescued: number;
  lateCompletes: number;
  malformed: number;
}

/** Leases of one channel that have the same status, collected for one Settled message. */
interface SettledList {
  readonly status: SettledStatus;
  readonly state: string;
  readonly leases: Lease[];
}

/** The state that the parts of a DemandQueue share, and the effects of the current tick. */
export class DemandState {
  readonly name: string;
  readonly components: DemandComponents;
  readonly store = new ItemStore();
  readonly links = new DemandLinks();
  /** The providers that were refused because of their contract. Only used in explanations. */
  readonly mismatches = new Mismatches();
  readonly knownContracts: KnownContracts;
  readonly settlement: Settlement;
  readonly tickets: Tickets;
  readonly counters: DemandCounters = {
    added: 0,
    refused: 0,
    refusedFull: 0,
    granted: 0,
    failed: 0,
    lapsed: 0,
    dead: 0,
    staleVerbs: 0,
    rescued: 0,
    lateCompletes: 0,
    malformed: 0,
  };
  /** When the program last added an item with an idempotency key or ordering key of its own. */
  lastKeyedMs = -Infinity;
  contract: WorkContract;
  options: DemandOptions;
  paused: boolean;
  draining = false;
  closed = false;
  /**
   * When a demand that was removed from the configuration will be closed, unless `configure`
   * restores it first. Infinity while it is configured.
   */
  removedUntilMs = Infinity;
  /** When a caller was last refused for lack of capacity. */
  refusedFullAtMs = -Infinity;
  /** Whether that refusal happened while memory was short. */
  wasRefusedForMemory = false;
  /** Whether the provider counts have changed since the last announcement. */
  providersChanged = false;
  /** The channels whose credit was set in this tick. */
  credited: DemandLink[] = [];
  /** The Settled messages being collected in this tick, by channel. */
  readonly #settled = new Map<number, SettledList>();
  #out: DemandEffect[] = [];

  constructor(
    spec: {
      readonly name: string;
      readonly contract: WorkContract;
      readonly options: DemandOptions;
    },
    components: DemandComponents,
  ) {
    this.name = spec.name;
    this.contract = spec.contract;
    this.options = spec.options;
    this.paused = spec.options.paused;
    this.components = components;
    this.knownContracts = new KnownContracts(components.judgeContracts);
    this.tickets = components.tickets;
    this.settlement = new Settlement(this.store, components.random, {
      ended: (item) => {
        if (item.state === "dead") this.counters.dead += 1;
        this.emit({
          type: "outcome",
          number: item.outcomeNumber,
          sequence: item.sequence,
          item: itemSnapshot(item, this.tickets),
        });
      },
      attemptFailed: (lapsed) => {
        this.counters.failed += 1;
        if (lapsed) this.counters.lapsed += 1;
      },
    });
  }

  get removed(): boolean {
    return this.removedUntilMs !== Infinity;
  }

  emit(effect: DemandEffect): void {
    this.#out.push(effect);
  }

  send(link: number, message: ToProvider): void {
    this.#out.push({ type: "send", link, message });
  }

  /** Closes a channel after sending its pending Settled message. */
  closeLink(link: number, reason: string): void {
    this.#flushSettled(link);
    this.emit({ type: "closeLink", link, reason });
  }

  /** Sends the pending Settled messages. Call this before an item can be delivered again. */
  flushSettled(): void {
    for (const link of this.#settled.keys()) this.#flushSettled(link);
  }

  /** Returns and clears the effects of this tick. */
  takeEffects(): DemandEffect[] {
    const out = this.#out;
    this.#out = [];
    return out;
  }

  /** Reports the status of a lease to its provider, at the end of the tick. */
  tellSettled(link: number, lease: Lease, status: SettledStatus, state: string): void {
    if (status === SettledStatus.STALE_LEASE) this.counters.staleVerbs += 1;
    this.#tell(link, lease, status, state);
  }

  /** Notifies the provider that the item's latest lease has lapsed, if it is connected. */
  tellLapsed(item: Item): void {
    const lease = item.lease;
    if (lease?.provider.link === undefined) return;
    this.#tell(lease.provider.link, lease.wire, SettledStatus.LEASE_LOST, item.state);
  }

  /** Tells the provider of the item's latest lease to stop working, if it is connected. */
  tellCancelled(item: Item, reason: string): void {
    const lease = item.lease;
    if (lease?.provider.link === undefined) return;
    this.send(
      lease.provider.link,
      toProvider({
        case: "cancel",
        value: { $typeName: "spillway.work.v1.Cancel", lease: lease.wire, reason },
      }),
    );
  }

  providers(): { readonly desired: number; readonly max: number; readonly connected: number } {
    return {
      desired: this.options.desiredProviders,
      max: this.options.maxProviders,
      connected: this.links.admittedCount,
    };
  }

  #tell(link: number, lease: Lease, status: SettledStatus, state: string): void {
    const list = this.#settled.get(link);
    if (list?.status === status && list.state === state && list.leases.length < maxNamed) {
      list.leases.push(lease);
      return;
    }
    if (list !== undefined) this.#flushSettled(link);
    this.#settled.set(link, { status, state, leases: [lease] });
  }

  #flushSettled(link: number): void {
    const list = this.#settled.get(link);
    if (list === undefined) return;
    this.#settled.delete(link);
    this.send(link, settled(list.leases, list.status, list.state));
  }
}
