/** The pods of a simulated ring, and the operator that changes who is a member. */
import {
  type Answer,
  type Asker,
  type Change,
  ChangeLog,
  changeOf,
  type ChangesSince,
  type Entry,
  type Epoch,
  type Member,
  Owner,
  type OwnerEffect,
  type OwnerInput,
  type OwnRecord,
  type SessionRecord,
} from "../../../sidecar/ring/engine/index.ts";
import { Ring } from "../../../sidecar/ring/engine/owners.ts";
import { compareRecords } from "../../../sidecar/ring/engine/record.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";
import type { Lines } from "./lines.ts";
import { DiskFull, MemoryStore } from "./memory-store.ts";

/** Pods that there may be, by their zones: three members may be in two of them. */
const zones = ["a", "a", "b", "b", "c"] as const;
/** What their clocks are ahead, ms. */
const aheadMs = [0, -3_600_000, 200, -200, 100] as const;

/** Who hears of changes; calls come at once, and the network is the follower's. */
export interface Follower {
  /** @returns false when its connection is broken. */
  changed(change: Change): boolean;
  /** The pod is gone. */
  lost(): void;
}

interface Pod extends Required<Member> {
  owner: Owner | undefined;
  changes: ChangeLog;
  readonly followers: Set<Follower>;
  store: MemoryStore;
  /** The disk as it was at the last start. */
  older: MemoryStore;
  start: number;
}

/** What pods are run with. */
export interface PodsComponents {
  readonly world: World;
  readonly random: SeededRandom;
  readonly lines: Lines;
  /** A request of somebody who is no pod was answered. */
  readonly answered: (to: Asker, from: string, answer: Answer) => void;
  readonly onOlder: (key: string) => void;
  /** A pod's process has ended, and whatever is a part of it. */
  readonly onEnd: (nodeId: string) => void;
}

/** Some pods of which three or more keep sessions. */
export class Pods {
  readonly #components: PodsComponents;
  readonly #pods: readonly Pod[];
  /** As the API server has it. */
  epoch: Epoch;
  deaths = 0;
  moves = 0;

  constructor(components: PodsComponents) {
    this.#components = components;
    this.#pods = zones.map((zone, index) => ({
      ...{ nodeId: `relief-${index}`, zone, start: 0 },
      ...{ owner: undefined, changes: new ChangeLog(0), followers: new Set() },
      store: new MemoryStore(components.onOlder),
      older: new MemoryStore(components.onOlder),
    }));
    this.epoch = { number: 1, members: this.#pods.slice(0, 3).map(memberOf) };
    for (const pod of this.#pods.slice(0, 3)) this.#start(pod);
  }

  /** Whether every member is up, knows the epoch and lacks nothing: what readiness waits for. */
  get calm(): boolean {
    const { members, next = [] } = this.epoch;
    return this.#areReady(members) && this.#areReady(next);
  }

  ask(asker: Asker, { to, request }: Extract<OwnerEffect, { readonly type: "ask" }>): void {
    const pod = this.#podOf(to);
    if (pod === undefined) return;
    this.#components.lines.carry(asker.nodeId, to, () => {
      this.#tell(pod, { type: "request", from: asker, request });
    });
  }

  /** Tells of changes from now on. @returns those of lately; undefined: the pod is not there. */
  follow(nodeId: string, reachMs: number, follower: Follower): ChangesSince | undefined {
    const pod = this.#podOf(nodeId);
    if (pod?.owner === undefined) return undefined;
    pod.followers.add(follower);
    return pod.changes.since(reachMs, this.#components.world.nowMs);
  }

  /** What the owners of a key have of it that is not over, each different record once. */
  recordsOf(key: string): readonly (SessionRecord | undefined)[] {
    const nowMs = simulatedEpochMs(this.#components.world);
    const found = this.epoch.members.flatMap(({ nodeId }) => {
      const pod = this.#podOf(nodeId);
      const own = pod?.owner?.own(key, this.epoch.number);
      if (own === undefined) return [];
      return [(own.record?.endsAtMs ?? 0) > nowMs ? own.record : undefined];
    });
    return found.filter((it, at) => found.findIndex((that) => isSame(that, it)) === at);
  }

  /** Of a relay that is a part of it. */
  ownerAt(nodeId: string): Owner | undefined {
    return this.#podOf(nodeId)?.owner;
  }

  /**
   * Writes a record at a pod, for who is a part of it.
   * @returns false: another process is there than the one that began it, or it refuses.
   */
  keep(nodeId: string, owner: Owner, entry: Entry, view: OwnRecord["view"]): boolean {
    const pod = this.#podOf(nodeId);
    if (pod === undefined || pod.owner !== owner) return false;
    const from = { nodeId, link: 0 };
    const request = { type: "write", call: 0, entry, view } as const;
    this.#tell(pod, { type: "request", from, request });
    const kept = pod.store.get(entry[0]);
    return kept !== undefined && compareRecords(kept, entry[1]) >= 0;
  }

  /** The newest epoch that a pod knows; undefined: it is not there. */
  epochOf(nodeId: string): Epoch | undefined {
    return this.#podOf(nodeId)?.owner?.epoch;
  }

  /** What a pod's clock says, ms since 1970; undefined: it does not answer. */
  epochMsOf(nodeId: string): number | undefined {
    const index = this.#pods.findIndex((pod) => pod.nodeId === nodeId && pod.owner !== undefined);
    if (index < 0 || this.#components.lines.isStill(nodeId)) return undefined;
    return simulatedEpochMs(this.#components.world) + (aheadMs[index] ?? 0);
  }

  /** A pod ends, and comes back with its disk, with an older one, or without. */
  killOne(): void {
    const { random, onOlder } = this.#components;
    const { members, next = [] } = this.epoch;
    const pod = this.#podOf(random.pick([...members, ...next]).nodeId);
    if (!this.#areReady(members) || pod?.owner === undefined) return;
    this.#restart(pod);
    if (random.chance(0.2)) pod.store = pod.older;
    else if (random.chance(0.6)) pod.store = new MemoryStore(onOlder);
  }

  /** Two pods end at the same moment, or all of them, whatever they lack. Their disks stay. */
  killSome(): void {
    const { random } = this.#components;
    const { members, next = [] } = this.epoch;
    const count = random.chance(0.5) ? 2 : zones.length;
    const nodeIds = new Set([...members, ...next].map(({ nodeId }) => nodeId));
    for (const nodeId of this.#inSomeOrder([...nodeIds]).slice(0, count)) {
      const pod = this.#podOf(nodeId);
      if (pod?.owner !== undefined) this.#restart(pod);
    }
  }

  /** The disk of a member has no room for a while. */
  fillOne(): void {
    const { random, world } = this.#components;
    const pod = this.#podOf(random.pick(this.epoch.members).nodeId);
    if (pod === undefined) return;
    const { store } = pod;
    store.isFull = true;
    world.note(() => `${pod.nodeId} is full`);
    world.after(random.integer(100, 3_000), () => {
      store.isFull = false;
    });
  }

  /** The operator changes members: first both lists count, then the new one alone. */
  changeMembers(): void {
    const { random, world } = this.#components;
    const { number, members, next } = this.epoch;
    const givesUp = next !== undefined && random.chance(0.2);
    if (!this.calm && !givesUp) return;
    if (givesUp) {
      this.epoch = { number: number + 1, members };
    } else if (next === undefined) {
      this.#stopOthers();
      const chosen = this.#inSomeOrder(this.#pods).slice(0, random.integer(3, zones.length));
      this.epoch = { number: number + 1, members, next: chosen.map(memberOf) };
      for (const pod of chosen) if (pod.owner === undefined) this.#start(pod);
    } else {
      this.moves += 1;
      this.epoch = { number: number + 1, members: next };
    }
    const { epoch } = this;
    world.note(() => `epoch ${JSON.stringify(epoch)}`);
    for (const pod of this.#pods) {
      world.after(random.integer(0, 3_000), () => {
        // Which nodes keep a key does not follow from their order.
        this.#tell(pod, {
          type: "epoch",
          epoch: { ...epoch, members: this.#inSomeOrder(epoch.members) },
        });
      });
    }
  }

  /** All forget records whose time is over. */
  forgetEnded(): void {
    for (const pod of this.#pods) this.#forgetEnded(pod);
  }

  /** Pods that have records still which others keep. */
  get withOthers(): readonly string[] {
    const ring = new Ring(this.epoch);
    return this.#pods.flatMap(({ nodeId, owner, store }) => {
      if (owner === undefined) return [];
      while (owner.hasOthers) owner.forgetOthers(1_000);
      const isKept = (partition: number): boolean => {
        const { now, next } = ring.ownersOf(partition);
        return now.includes(nodeId) || next.includes(nodeId);
      };
      return store.partitions.every(isKept) ? [] : [nodeId];
    });
  }

  #inSomeOrder<T>(all: readonly T[]): readonly T[] {
    const { random } = this.#components;
    const ranked = all.map((it) => ({ it, rank: random.next() }));
    return ranked.toSorted((one, other) => one.rank - other.rank).map(({ it }) => it);
  }

  /** Pods that keep nothing any more go, some of them at once. */
  #stopOthers(): void {
    const members = new Set(this.epoch.members.map(({ nodeId }) => nodeId));
    for (const pod of this.#pods) {
      const goes = pod.owner !== undefined && !members.has(pod.nodeId);
      if (goes && this.#components.random.chance(0.5)) this.#end(pod);
    }
  }

  #restart(pod: Pod): void {
    const { random, world } = this.#components;
    this.deaths += 1;
    this.#end(pod);
    world.after(random.integer(20, 800), () => {
      // The operator may have needed it before.
      if (pod.owner === undefined) this.#start(pod);
    });
  }

  #end(pod: Pod): void {
    pod.owner = undefined;
    for (const follower of pod.followers) follower.lost();
    pod.followers.clear();
    this.#components.world.note(() => `${pod.nodeId} ends`);
    this.#components.onEnd(pod.nodeId);
  }

  /** It reads the epoch from the API server before it answers anybody. */
  #start(pod: Pod): void {
    const { world } = this.#components;
    pod.start += 1;
    this.#forgetEnded(pod);
    pod.changes = new ChangeLog(world.nowMs);
    pod.older = pod.store.copy();
    const { nodeId: self, start, store } = pod;
    pod.owner = new Owner({ self, start, epoch: this.epoch, store }, world.nowMs);
    world.note(() => `${self} starts`);
    this.#wake(pod);
  }

  #forgetEnded({ nodeId, store }: Pod): void {
    const { world } = this.#components;
    // Pods agree on the time, more or less.
    const offMs = nodeId === "relief-0" ? 400 : 0;
    store.forgetEnded(simulatedEpochMs(world) - offMs);
  }

  #tell(pod: Pod, input: OwnerInput): void {
    const { owner } = pod;
    if (owner === undefined) return;
    if (this.#components.random.chance(0.02)) this.#forgetEnded(pod);
    try {
      this.#carryOut(pod, owner.handle(input, this.#components.world.nowMs));
    } catch (error) {
      // Nobody is answered, so that nothing counts that is not kept.
      if (!(error instanceof DiskFull)) throw error;
    }
    if (owner.hasOthers && this.#components.random.chance(0.1)) owner.forgetOthers(3);
    this.#wake(pod);
  }

  #wake(pod: Pod): void {
    const { world, lines } = this.#components;
    const { owner } = pod;
    if (owner === undefined) return;
    lines.wake(pod.nodeId, owner, () => {
      if (pod.owner !== owner) return;
      this.#carryOut(pod, owner.advance(world.nowMs));
      this.#wake(pod);
    });
  }

  #carryOut(pod: Pod, effects: readonly OwnerEffect[]): void {
    const { owner } = pod;
    const self = { nodeId: pod.nodeId, link: 0 };
    for (const effect of effects) {
      if (effect.type === "ask") {
        this.ask(self, effect);
        continue;
      }
      if (effect.type === "changed") {
        const change = changeOf(effect.entry);
        pod.changes.add(change, this.#components.world.nowMs);
        for (const it of pod.followers) if (!it.changed(change)) pod.followers.delete(it);
        continue;
      }
      const { to, answer } = effect;
      const target = this.#podOf(to.nodeId);
      const life = target?.owner;
      this.#components.lines.carry(pod.nodeId, to.nodeId, () => {
        // The connection ended with the process that asked, or with the one that answered.
        if (pod.owner !== owner) return;
        if (target === undefined) this.#components.answered(to, pod.nodeId, answer);
        else if (target.owner === life) {
          this.#tell(target, { type: "answer", from: pod.nodeId, answer });
        }
      });
    }
  }

  #areReady(members: readonly Member[]): boolean {
    return members.every(({ nodeId }) => {
      const owner = this.#podOf(nodeId)?.owner;
      const isReady = owner?.inSync === true && owner.epoch.number === this.epoch.number;
      return isReady && !this.#components.lines.isStill(nodeId);
    });
  }

  #podOf(nodeId: string): Pod | undefined {
    return this.#pods.find((pod) => pod.nodeId === nodeId);
  }
}

/** The right time, ms since 1970. */
export function simulatedEpochMs({ nowMs }: World): number {
  return 1e12 + nowMs;
}

function memberOf({ nodeId, zone }: Pod): Member {
  return { nodeId, zone };
}

function isSame(one: SessionRecord | undefined, other: SessionRecord | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return compareRecords(one, other) === 0;
}
