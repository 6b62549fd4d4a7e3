/** This node as one that relays for the pods which use a tier, and keeps its sessions. */
import type { Health, WallClock } from "../../../runtime/index.ts";
import type { NamedLinks } from "../../peers/named-links.ts";
import { membersOf } from "../../ring/engine/index.ts";
import type { RingComponents } from "../../ring/owner-host.ts";
import {
  lifeOf,
  memberAt,
  ownersOf,
  type SharedTierResource,
  type TierState,
} from "../tier-state.ts";
import type { Keeping, KeepingEvents } from "./keeping.ts";
import { Relay, type RelayOptions } from "./relay.ts";

/** Who the node is, and where it keeps records. */
export interface ReliefPlace {
  readonly nodeId: string;
  /** Greater than that of every start before. */
  readonly incarnation: number;
  /** Outlives the process. */
  readonly folder: string;
  /** What whoever keeps the sessions elsewhere wants to see. */
  readonly secrets: string;
}

/** What it works with. */
export interface ReliefComponents extends Omit<RingComponents, "wallClock"> {
  /** Of this machine. */
  readonly wallClock: WallClock;
  readonly health: Pick<Health, "set">;
  /** Links of those who ask for records, and of pods that use tiers. */
  readonly served: { readonly ring: NamedLinks; readonly sessions: NamedLinks };
}

/** See the head of the file. */
export class Relief {
  readonly #name: string;
  readonly #place: ReliefPlace;
  readonly #components: ReliefComponents;
  readonly #keeping: Keeping;
  readonly #relay: Relay;
  #relays = 0;

  private constructor(
    tier: SharedTierResource,
    place: ReliefPlace,
    components: ReliefComponents,
    keep: (events: KeepingEvents) => Keeping,
  ) {
    this.#name = tier.name;
    this.#place = place;
    this.#components = components;
    this.#keeping = keep({
      changed: (changes) => {
        this.#relay.changed(changes);
      },
      restarted: () => {
        this.#relay.restarted();
      },
      state: (problem) => {
        const reason = problem && `SessionTier ${tier.name}: ${problem}`;
        components.health.set(`relief ${tier.name}`, reason);
      },
    });
    const { store, clock: wallClock } = this.#keeping;
    this.#relay = new Relay(relayOptionsOf(tier, place), { ...components, store, wallClock });
    this.configure(tier);
  }

  /**
   * Opens what a tier needs; its library is loaded where it is needed only.
   * @throws what LMDB says when the file cannot be opened.
   */
  static async open(
    tier: SharedTierResource,
    place: ReliefPlace,
    components: ReliefComponents,
  ): Promise<Relief> {
    const settings = tier.settings.relief?.valkey;
    if (settings !== undefined) {
      const { ValkeyKeeping } = await import("./valkey-keeping.ts");
      const { secrets } = place;
      return new Relief(
        tier,
        place,
        components,
        (events) => new ValkeyKeeping(tier, { settings, secrets }, components, events),
      );
    }
    const { RingKeeping } = await import("./ring-keeping.ts");
    const ofRing = { ...components, served: components.served.ring };
    return new Relief(
      tier,
      place,
      components,
      (events) => new RingKeeping(tier, place, ofRing, events),
    );
  }

  /** Takes over who takes part, and how long sessions live. */
  configure(tier: SharedTierResource): void {
    this.#relays = ownersOf(tier.sharing).size;
    this.#keeping.configure(tier);
    this.#relay.configure(relayOptionsOf(tier, this.#place));
    // Only pods that use the tier ask for sessions.
    this.#components.served.sessions.serve(this.#name, {
      from: new Set(tier.sharing.fronts),
      accept: (link, { nodeId }) => this.#relay.accept(link, nodeId),
    });
  }

  /** What it keeps, as a tier's state. */
  get state(): TierState {
    return { name: this.#name, ...this.#keeping.figures, hits: 0, misses: 0, evictions: 0 };
  }

  /** Pods that use the tier go to another relay, if there is one. */
  async leave(): Promise<void> {
    if (this.#relays > 1) await this.#relay.leave();
  }

  async close(): Promise<void> {
    this.#components.served.sessions.serve(this.#name, undefined);
    await this.#keeping.close();
    this.#components.health.set(`relief ${this.#name}`, undefined);
  }
}

function relayOptionsOf(tier: SharedTierResource, { nodeId }: ReliefPlace): RelayOptions {
  const number = [...membersOf(tier.sharing.epoch)].indexOf(memberAt(nodeId, tier.sharing)) & 15;
  return { life: lifeOf(tier), number, entrySizeBytes: tier.settings.table.entrySizeBytes };
}
