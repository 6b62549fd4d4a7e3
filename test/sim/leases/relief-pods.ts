/** The relief pods of a simulated tier, and the operator that changes their members. */
import { type Epoch, membersOf, ringOf } from "../../../sidecar/ring/engine/index.ts";
import type { ReliefMessage } from "../../../sidecar/sessions/engine/messages.ts";
import {
  type PeerMessage,
  type ReliefEffect,
  ReliefEngine,
  type ReliefInput,
} from "../../../sidecar/sessions/engine/relief-engine.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";
import { MemoryStore } from "./memory-store.ts";
import { type Network, SimProcess } from "./network.ts";
import type { SimServer } from "./server.ts";

/** The shared context of one run. */
export interface Simulation {
  readonly world: World;
  readonly random: SeededRandom;
  readonly network: Network;
  /** Undefined: the relief pods store the records. */
  readonly server: SimServer | undefined;
  /** Of the keys that the programs use, in ascending order. */
  readonly partitions: readonly number[];
  readonly maxHeldKeys: number;
  readonly fail: (checker: string, message: string) => void;
  readonly onElected: (partition: number, pod: string, term: number) => void;
  /** Has a program at each front read a key from its cache, right after this moment. */
  readonly probe: (key: string) => void;
}

/** A relief pod's end of a channel. */
export interface PodChannel {
  send(message: ReliefMessage): void;
  /** Both ends notice it in their own time. */
  break(): void;
}

const life = { ttlMs: 3_600_000, maxAgeMs: 86_400_000 };

/** A relief pod with its disk. */
export class ReliefPod {
  readonly process: SimProcess;
  readonly channels = new Map<number, PodChannel>();
  engine: ReliefEngine | undefined;
  /** Called once, when it is next ready. */
  onReady: (() => void) | undefined;
  /** The skew of its wall clock. */
  skewMs = 0;
  /** Until then, its messages about elections are lost in both directions. */
  silentUntilMs = 0;
  readonly #terms = new Map<number, number>();
  readonly #simulation: Simulation;
  readonly #tier: ReliefPods;
  #disk: { readonly store: MemoryStore; readonly terms: Map<number, number> } | undefined;

  constructor(name: string, tier: ReliefPods, simulation: Simulation) {
    this.process = new SimProcess(name, simulation.world, simulation.random);
    this.#tier = tier;
    this.#simulation = simulation;
  }

  get isReady(): boolean {
    const { engine, process } = this;
    return engine?.epoch.number === this.#tier.epoch.number && engine.isReady(process.clockMs);
  }

  start(): void {
    if (this.engine !== undefined) return;
    const { world, partitions, maxHeldKeys, fail } = this.#simulation;
    const { name: self, clockMs } = this.process;
    const onOlder = (key: string): void =>
      fail("newest-record", `${self} replaced ${key} by an older record`);
    this.#disk ??= { store: new MemoryStore(onOlder), terms: new Map() };
    const { store, terms } = this.#disk;
    const options = {
      self,
      start: this.process.life + 1,
      epoch: this.#tier.epoch,
      store,
      terms: {
        all: terms,
        set: (partition: number, term: number) => void terms.set(partition, term),
      },
      hasServer: this.#simulation.server !== undefined,
      epochMsOf: () => epochMsOf(world) + this.skewMs,
    };
    this.engine = new ReliefEngine({ ...options, partitions, maxHeldKeys, life }, clockMs);
    world.note(() => `${self} starts`);
    this.#carryOut(this.engine, []);
    this.#simulation.server?.connect(this);
  }

  kill({ losesDisk }: { readonly losesDisk: boolean }): void {
    this.engine = undefined;
    this.process.kill();
    if (losesDisk) this.#disk = undefined;
    for (const channel of this.channels.values()) channel.break();
    this.channels.clear();
    this.#simulation.world.note(
      () => `${this.process.name} dies${losesDisk ? " with its disk" : ""}`,
    );
  }

  handle(input: ReliefInput): void {
    const { engine } = this;
    if (engine === undefined) return;
    this.#disk?.store.forgetEnded(epochMsOf(this.#simulation.world));
    this.#carryOut(engine, engine.handle(input, this.process.clockMs));
  }

  #carryOut(engine: ReliefEngine, effects: readonly ReliefEffect[]): void {
    for (const partition of this.#simulation.partitions) {
      const term = engine.termOf(partition);
      const isNew = term > 0 && term !== this.#terms.get(partition);
      if (isNew) this.#simulation.onElected(partition, this.process.name, term);
      this.#terms.set(partition, term);
    }
    for (const effect of effects) {
      if (effect.type === "peer") this.#post(effect.to, effect.message);
      else if (effect.type === "send") this.channels.get(effect.channel)?.send(effect.message);
      else if (effect.type === "serverRequest") this.#simulation.server?.request(this, effect);
      else this.channels.get(effect.channel)?.break();
    }
    this.process.schedule(engine, () =>
      this.#carryOut(engine, engine.advance(this.process.clockMs)),
    );
    const { onReady } = this;
    if (onReady === undefined || !this.isReady) return;
    this.onReady = undefined;
    this.#simulation.world.after(0, onReady);
  }

  #post(to: string, message: PeerMessage): void {
    const target = this.#tier.named(to);
    const isSilent =
      Math.max(this.silentUntilMs, target.silentUntilMs) > this.#simulation.world.nowMs;
    if (target.engine === undefined || (isSilent && message.type === "election")) return;
    const { name: from, life: senderLife } = this.process;
    this.#simulation.network.post(this.process, target.process, () => {
      // A new process has new connections, so nothing responds to a message of the old one.
      if (this.process.life === senderLife) target.handle({ type: "peer", from, message });
    });
  }
}

/** Five pods, of which three or more are members. */
export class ReliefPods {
  readonly all: readonly ReliefPod[];
  /** As the API server has it. */
  epoch: Epoch;
  onEpoch: (epoch: Epoch) => void = () => undefined;
  readonly #simulation: Simulation;

  constructor(simulation: Simulation, memberCount: number) {
    this.#simulation = simulation;
    this.all = [0, 1, 2, 3, 4].map((it) => new ReliefPod(`relief-${it}`, this, simulation));
    this.epoch = { number: 1, members: this.all.slice(0, memberCount).map(memberOf) };
    for (const pod of this.members)
      simulation.world.after(250 * simulation.random.next(), () => pod.start());
  }

  /** Including those that are joining. */
  get members(): readonly ReliefPod[] {
    return [...membersOf(this.epoch)].map((name) => this.named(name));
  }

  named(name: string): ReliefPod {
    const pod = this.all.find(({ process }) => process.name === name);
    if (pod === undefined) throw new Error(`no pod ${name}`);
    return pod;
  }

  /** The owners of a partition, its primary first. */
  ownersOf(partition: number): readonly ReliefPod[] {
    const owners = ringOf(this.epoch)
      .ownersOf(partition)
      .now.map((name) => this.named(name));
    const termOf = ({ engine }: ReliefPod): number => engine?.termOf(partition) ?? 0;
    return owners.toSorted((one, other) => termOf(other) - termOf(one));
  }

  /** Three replicas survive the loss of one disk at a time. */
  mayLoseDisk(pod: ReliefPod): boolean {
    return this.epoch.members.every(
      ({ nodeId }) => this.named(nodeId) === pod || this.named(nodeId).isReady,
    );
  }

  /** Publishes both lists of members, and the next alone when all of it are ready. */
  changeMembers(next: readonly ReliefPod[], onDone?: () => void): void {
    const { world, random } = this.#simulation;
    const { number, members } = this.epoch;
    if (this.epoch.next !== undefined) return;
    this.#publish({ number: number + 1, members, next: next.map(memberOf) });
    for (const pod of next)
      if (!members.some(({ nodeId }) => nodeId === pod.process.name)) pod.start();
    const poll = (): void => {
      if (!this.members.every(({ isReady }) => isReady)) {
        world.after(500 * random.next(), poll);
        return;
      }
      this.#publish({ number: number + 2, members: next.map(memberOf) });
      onDone?.();
    };
    poll();
  }

  #publish(epoch: Epoch): void {
    const { world, random } = this.#simulation;
    this.epoch = epoch;
    world.note(() => `epoch ${JSON.stringify(epoch)}`);
    for (const pod of this.all) {
      pod.process.at(world.nowMs + 1_000 * random.next(), () =>
        pod.handle({ type: "epoch", epoch }),
      );
    }
    this.onEpoch(epoch);
  }
}

function memberOf({ process }: ReliefPod) {
  return { nodeId: process.name };
}

/** The relief pods agree on the date. How they do it is tested in the ring's simulation. */
export function epochMsOf({ nowMs }: World): number {
  return 1e12 + Math.floor(nowMs);
}
