/** This node keeps sessions itself, together with others. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { NamedLinks } from "../../peers/named-links.ts";
import type { WallClock } from "../../../runtime/index.ts";
import { AgreedClock } from "../../store/agreed-clock.ts";
import { MemberLinks } from "../../ring/member-links.ts";
import { OwnerHost, type RingComponents } from "../../ring/owner-host.ts";
import { RingClient } from "../../ring/ring-client.ts";
import { RecordFile } from "../../store/record-file.ts";
import { memberAt, ownersOf, type SharedTierResource } from "../tier-state.ts";
import type { Keeping, KeepingEvents } from "./keeping.ts";
import type { ReliefPlace } from "./relief.ts";

/** What it works with. */
export interface RingKeepingComponents extends Omit<RingComponents, "wallClock"> {
  /** Of this machine. */
  readonly wallClock: WallClock;
  /** Links of those who ask for records. */
  readonly served: NamedLinks;
}

/** How often it looks whether others answer, and how long none may: as after a first start. */
const looking = { periodMs: 1_000, silenceMs: 15_000 } as const;

/** A file that failed is taken for damaged so long, ms. */
const damagedMs = 60_000;

/** See the head of the file. */
export class RingKeeping implements Keeping {
  readonly store: RingClient;
  readonly clock: AgreedClock;
  readonly #name: string;
  readonly #served: NamedLinks;
  /** To other members of the ring. */
  readonly #links: MemberLinks;
  readonly #owner: OwnerHost;
  readonly #components: Pick<RingComponents, "clock" | "timers">;
  readonly #events: KeepingEvents;
  readonly #startedMs: number;
  #answersAll = true;
  #damagedUntilMs = -Infinity;
  #cancelLook: () => void = () => undefined;

  /** @throws what LMDB says when the file cannot be opened. */
  constructor(
    { name, sharing }: SharedTierResource,
    place: ReliefPlace,
    { served, ...components }: RingKeepingComponents,
    events: KeepingEvents,
  ) {
    this.#name = name;
    this.#served = served;
    this.#components = components;
    this.#events = events;
    this.#startedMs = components.clock.nowMs();
    this.#links = new MemberLinks(components.links, sharing.nodes);
    this.clock = new AgreedClock(components.wallClock, components.clock);
    const ofRing = { ...components, links: this.#links, wallClock: this.clock };
    mkdirSync(place.folder, { recursive: true, mode: 0o700 });
    this.#owner = new OwnerHost(
      {
        tier: name,
        self: memberAt(place.nodeId, sharing),
        start: place.incarnation,
        epoch: sharing.epoch,
        file: new RecordFile(join(place.folder, `${name}.mdb`)),
        onSync: (answersAll) => {
          this.#answersAll = answersAll;
          this.#tellState();
        },
        onDamage: () => {
          const isNew = !this.#isDamaged;
          this.#damagedUntilMs = this.#components.clock.nowMs() + damagedMs;
          return isNew;
        },
      },
      ofRing,
    );
    const ring = { tier: name, epoch: sharing.epoch, own: this.#owner };
    this.store = new RingClient(ring, ofRing, events);
    this.#lookLater();
  }

  get figures(): Keeping["figures"] {
    return { ...this.#owner.figures, wholeEpoch: this.#owner.wholeEpoch };
  }

  configure({ sharing }: SharedTierResource): void {
    this.#links.configure(sharing.nodes);
    this.#owner.configure(sharing.epoch);
    this.store.configure(sharing.epoch);
    // Owners and relays ask for records.
    this.#served.serve(this.#name, {
      from: ownersOf(sharing),
      accept: (link, { nodeId }) => this.#owner.accept(link, memberAt(nodeId, sharing)),
    });
  }

  /** Keeps what is on disk. */
  async close(): Promise<void> {
    this.#cancelLook();
    this.#served.serve(this.#name, undefined);
    this.store.close();
    await this.#owner.close();
  }

  #lookLater(): void {
    this.#cancelLook = this.#components.timers.after(looking.periodMs, () => {
      this.#tellState();
      this.#lookLater();
    });
  }

  #tellState(): void {
    this.#events.state(this.#problem);
  }

  get #isDamaged(): boolean {
    return this.#components.clock.nowMs() < this.#damagedUntilMs;
  }

  get #problem(): string | undefined {
    if (this.#isDamaged) return "the file with its sessions cannot be read";
    if (!this.#answersAll) return "its sessions are still being copied to this pod";
    // After a first start nobody knows anything for a while.
    const { silenceMs } = looking;
    const isYoung = this.#components.clock.nowMs() - this.#startedMs <= silenceMs;
    if (isYoung || this.store.ageMs <= silenceMs) return undefined;
    return "too few of the other pods that keep its sessions answer";
  }
}
