/** A Valkey or Redis keeps the sessions, and this node is the way to it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { WallClock } from "../../../runtime/index.ts";
import {
  type ValkeyPlace,
  ValkeyStore,
  type ValkeyStoreComponents,
} from "../../store/valkey-store.ts";
import type { SharedTierResource } from "../tier-state.ts";
import type { Keeping, KeepingEvents } from "./keeping.ts";

/** What a SessionTier says of its server. */
export type ValkeySettings = NonNullable<
  NonNullable<SharedTierResource["settings"]["relief"]>["valkey"]
>;

/** See the head of the file. */
export class ValkeyKeeping implements Keeping {
  readonly store: ValkeyStore;
  #epoch: number;
  #isThere = false;

  /** @param secrets folder that may have files `address`, `username`, `password` and `ca.crt`. */
  constructor(
    { name: tier, sharing }: SharedTierResource,
    { settings, secrets }: { readonly settings: ValkeySettings; readonly secrets: string },
    components: ValkeyStoreComponents,
    events: KeepingEvents,
  ) {
    this.#epoch = sharing.epoch.number;
    const { hashSeed } = sharing;
    events.state("its server could not be reached yet");
    this.store = new ValkeyStore(
      { tier, hashSeed, place: placeOf(settings, secrets) },
      components,
      {
        ...events,
        state: (problem) => {
          this.#isThere = problem === undefined;
          events.state(problem);
        },
      },
    );
  }

  get clock(): WallClock {
    return this.store.clock;
  }

  /** How many there are, and how much room, only the server knows. */
  get figures(): Keeping["figures"] {
    return { entries: 0, capacity: 0, wholeEpoch: this.#isThere ? this.#epoch : undefined };
  }

  configure({ sharing }: SharedTierResource): void {
    this.#epoch = sharing.epoch.number;
  }

  async close(): Promise<void> {
    this.store.close();
  }
}

const encrypted: ReadonlySet<string> = new Set(["valkeys:", "rediss:"]);

function placeOf({ address, cluster, sentinel }: ValkeySettings, secrets: string): ValkeyPlace {
  const { protocol, hostname, port } = new URL(address);
  const read = (name: string): string | undefined => {
    try {
      return readFileSync(join(secrets, name), "utf8").trim();
    } catch {
      // There need not be one.
      return undefined;
    }
  };
  const ca = read("ca.crt");
  // Who writes the tier may name any server, and need not be one who may read the Secret.
  const isForIt = read("address") === address;
  return {
    host: hostname,
    port: Number(port),
    tls: encrypted.has(protocol) ? (ca === undefined ? {} : { ca }) : undefined,
    username: isForIt ? read("username") : undefined,
    password: isForIt ? read("password") : undefined,
    isCluster: cluster,
    masterName: sentinel,
  };
}
