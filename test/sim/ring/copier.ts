/**
 * A relay that keeps copies: it follows the lists of changes of the pods over connections that are
 * slow and break, and says up to when its copies are right.
 */
import { type Change, KnownChanges } from "../../../sidecar/ring/engine/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";
import type { Lines } from "./lines.ts";
import type { Follower, Pods } from "./pods.ts";
import type { Relay } from "./relay.ts";

/** A connection: what is sent arrives in order, or not at all once it is broken. */
class Wire {
  isBroken = false;
  readonly #components: CopierComponents;
  readonly #from: string;
  #lastMs = 0;

  constructor(components: CopierComponents, from: string) {
    this.#components = components;
    this.#from = from;
  }

  carry(deliver: () => void): void {
    const { random, world, lines, relay } = this.#components;
    const delayMs = random.chance(0.02) ? random.integer(10, 4_000) : random.next() * 5;
    // What is lost is sent again.
    const openMs = lines.cutUntilMs(this.#from, relay.name);
    this.#lastMs = Math.max(this.#lastMs, world.nowMs + delayMs, openMs);
    world.at(this.#lastMs, () => {
      lines.whenAwake(relay.name, () => {
        if (!this.isBroken) deliver();
      });
    });
  }
}

/** What it works with. */
export interface CopierComponents {
  readonly world: World;
  readonly random: SeededRandom;
  readonly lines: Lines;
  readonly pods: Pods;
  readonly relay: Relay;
}

/** See the head of the file. */
export class Copier {
  readonly #components: CopierComponents;
  readonly #wires = new Map<string, Wire>();
  /** Versions that it keeps. */
  readonly copies = new Map<string, number>();
  #known: KnownChanges;
  #epoch: number;

  constructor(components: CopierComponents) {
    this.#components = components;
    this.#known = new KnownChanges(components.world.nowMs);
    this.#epoch = components.relay.epoch.number;
    this.#known.following.setOwners(components.relay.ownerSets);
  }

  /** Up to when its copies are right. */
  get knownMs(): number {
    return this.#known.following.knownMs;
  }

  /** Its process ends, and another one begins. */
  restart(): void {
    const { relay, world } = this.#components;
    for (const nodeId of [...this.#wires.keys()]) this.#lose(nodeId);
    this.copies.clear();
    relay.restart();
    this.#known = new KnownChanges(world.nowMs);
    this.#epoch = relay.epoch.number;
    this.#known.following.setOwners(relay.ownerSets);
  }

  /** Reads a key that it has no copy of. */
  read(key: string): void {
    if (this.copies.has(key)) return;
    const isNewest = this.#known.watch(key);
    this.#components.relay.call({ type: "read", key }, (outcome) => {
      if (outcome.type !== "found" || outcome.record?.value === undefined) return;
      if (isNewest(outcome.record)) this.copies.set(key, outcome.record.stamp.low);
    });
  }

  /** Connects to pods that it does not follow, and asks the others for a sign of life. */
  beat(): void {
    const { world, relay, lines, pods } = this.#components;
    if (lines.isStill(relay.name)) return;
    for (const nodeId of this.#known.following.nodeIds) {
      const wire = this.#wires.get(nodeId);
      if (wire === undefined) this.#connect(nodeId);
      else {
        const askedMs = world.nowMs;
        // There and back; the answer comes behind every change before it.
        world.at(Math.max(askedMs + 1, lines.cutUntilMs(relay.name, nodeId)), () => {
          lines.whenAwake(nodeId, () => {
            const epoch = pods.epochOf(nodeId);
            wire.carry(() => {
              if (epoch !== undefined) relay.learn(epoch);
              this.#known.following.heard(nodeId, askedMs);
              this.#review();
            });
          });
        });
      }
    }
    this.#review();
  }

  /** A connection breaks; what was on its way is gone. */
  breakOne(): void {
    if (this.#wires.size > 0) this.#lose(this.#components.random.pick([...this.#wires.keys()]));
  }

  #connect(nodeId: string): void {
    const { world, pods, lines, relay } = this.#components;
    const isCut = lines.cutUntilMs(relay.name, nodeId) > world.nowMs;
    if (isCut || lines.isStill(nodeId)) return;
    const wire = new Wire(this.#components, nodeId);
    const follower: Follower = {
      changed: (change) => {
        wire.carry(() => {
          this.#changed(change);
        });
        return !wire.isBroken;
      },
      lost: () => {
        if (this.#wires.get(nodeId) === wire) this.#lose(nodeId);
      },
    };
    const since = pods.follow(nodeId, this.#known.following.reachMs(world.nowMs), follower);
    if (since === undefined) return;
    this.#wires.set(nodeId, wire);
    wire.carry(() => {
      for (const change of since.changes) this.#changed(change);
      this.#known.following.opened(nodeId, since.reachMs, world.nowMs);
      this.#review();
    });
  }

  #lose(nodeId: string): void {
    const wire = this.#wires.get(nodeId);
    if (wire !== undefined) wire.isBroken = true;
    this.#wires.delete(nodeId);
    this.#known.following.closed(nodeId);
  }

  #changed(change: Change): void {
    const { key, stamp } = change;
    if (this.#known.add([change], this.#components.world.nowMs).length === 0) return;
    if (this.copies.get(key) !== stamp.low) this.copies.delete(key);
  }

  #review(): void {
    const { relay, world } = this.#components;
    if (relay.epoch.number > this.#epoch) {
      const isNext = relay.epoch.number <= this.#epoch + 2;
      this.#known.following.changeOwners(relay.ownerSets, isNext, world.nowMs);
      this.#epoch = relay.epoch.number;
    }
    if (this.#known.review(world.nowMs)) this.copies.clear();
  }
}
