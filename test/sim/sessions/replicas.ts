/** Watches the disks. It sees a lost write long before the last owner that has it is gone. */
import { compareStamps, laterStamp, noStamp, type Stamp } from "../../../runtime/pure/stamp.ts";
import { isMajority, ringOf } from "../../../sidecar/sessions/ring/index.ts";
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { ReliefPods } from "./relief-pods.ts";

/** The newest version of each key that a program could read. */
export class Replicas {
  readonly #tier: ReliefPods;
  readonly #versions = new Map<string, Stamp>();

  constructor(tier: ReliefPods) {
    this.#tier = tier;
  }

  /** The versions that have been shown until now. */
  get versions(): ReadonlyMap<string, Stamp> {
    return new Map(this.#versions);
  }

  /** The writes of a key may have been lost. */
  forget(key: string): void {
    this.#versions.delete(key);
  }

  shown(key: string, version: Stamp): void {
    this.#versions.set(key, laterStamp(this.#versions.get(key) ?? noStamp, version));
  }

  /** @returns a key whose version is lacking at a majority of owners that claim to be in sync. */
  findLost(): string | undefined {
    const ring = ringOf(this.#tier.epoch);
    for (const [key, version] of this.#versions) {
      const partition = partitionOf(key);
      const lacks = (member: string): boolean => {
        const { version: stamp = noStamp } = this.#tier.named(member).disk.records.get(key) ?? {};
        return compareStamps(stamp, version) < 0 && this.#claims(member, partition);
      };
      const { current, next } = ring.ownersOf(partition);
      if (isMajority(current, lacks) || (next.length > 0 && isMajority(next, lacks))) return key;
    }
    return undefined;
  }

  #claims(member: string, partition: number): boolean {
    const { epoch, all } = this.#tier;
    const { saved } = this.#tier.named(member).disk;
    if (saved?.view.epoch.number !== epoch.number) return false;
    const known = all.map(({ disk }) => disk.saved?.view.generations.get(member) ?? 0);
    return saved.generation === Math.max(...known) && saved.inSync.includes(partition);
  }
}
