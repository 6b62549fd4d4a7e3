/** The faults of the simulation: single ones, and sequences that are aimed at one rule. */
import type { Front } from "./front.ts";
import type { SimProcess } from "./network.ts";
import type { ReliefPod, ReliefPods, Simulation } from "./relief-pods.ts";

/** The longest wait that is promised for each single fault, ms. */
export const promisedWaitsMs = {
  nothing: 100,
  frontStopped: 100,
  frontKilled: 1_100,
  frontPaused: 1_100,
  frontDeaf: 2_600,
  podStopped: 600,
  membersChanged: 1_000,
  podKilled: 4_000,
  podPaused: 4_000,
  podDeaf: 4_000,
  podMute: 4_000,
  podsApart: 4_000,
} as const;

/** A single fault. */
export type Fault = keyof typeof promisedWaitsMs;

type Party = { readonly process: SimProcess };

/** A partition's primary, its other owners, and a front. */
type Story = (primary: ReliefPod, second: ReliefPod, third: ReliefPod, front: Front) => void;

/** Injects faults. None lasts beyond `calmFromMs`. */
export class Faults {
  readonly #simulation: Simulation;
  readonly #tier: ReliefPods;
  readonly #fronts: readonly Front[];
  readonly #calmFromMs: number;
  readonly #isSingle: boolean;

  constructor(
    simulation: Simulation,
    cluster: { readonly tier: ReliefPods; readonly fronts: readonly Front[] },
    plan: { readonly calmFromMs: number; readonly isSingle: boolean },
  ) {
    this.#simulation = simulation;
    this.#tier = cluster.tier;
    this.#fronts = cluster.fronts;
    this.#calmFromMs = plan.calmFromMs;
    this.#isSingle = plan.isSingle;
  }

  /** Tells a story about some partition, unless the calm has begun. */
  aim(story: Story): void {
    const { world, random, partitions } = this.#simulation;
    // A single relief process plays all three parts.
    const [primary, one = primary, other = one] = this.#tier.ownersOf(random.pick(partitions));
    if (world.nowMs >= this.#calmFromMs || !primary || !one || !other) return;
    const [second, third] = random.chance(0.5) ? [one, other] : [other, one];
    story(primary, second, third, random.pick(this.#fronts));
  }

  readonly single: Readonly<Record<Fault, Story>> = {
    nothing: () => undefined,
    frontStopped: (_p, _q, _r, front) => {
      if (!front.process.isPaused) this.#restartFront(front, "stop");
    },
    frontKilled: (_p, _q, _r, front) => this.#restartFront(front, "kill"),
    frontPaused: (_p, _q, _r, front) => {
      front.isHurt = true;
      this.#pause(front);
    },
    frontDeaf: (_p, _q, _r, front) => {
      front.isHurt = true;
      this.#cut(this.#tier.all, [front]);
    },
    podStopped: (p) => {
      const { world } = this.#simulation;
      p.process.at(world.nowMs, () => p.handle({ type: "stop" }));
      p.process.at(world.nowMs + 1_500, () => this.#restart(p));
    },
    membersChanged: () => {
      const { random } = this.#simulation;
      const shuffled = this.#tier.all.map((pod) => ({ pod, rank: random.next() }));
      shuffled.sort((one, other) => one.rank - other.rank);
      this.#tier.changeMembers(shuffled.slice(0, random.pick([3, 3, 4, 5])).map(({ pod }) => pod));
    },
    podKilled: (p, q) => this.#restart(this.#simulation.random.pick([p, q])),
    podPaused: (p) => this.#pause(p),
    podDeaf: (p) => this.#cut(this.#tier.all, [p]),
    podMute: (p) => this.#cut([p], this.#tier.all),
    podsApart: (p, q) => this.#separate(p, [q]),
  };

  /** Some members get another host, and perhaps another zone. The members stay the same. */
  readonly podsMoved: Story = (p) => {
    const { members } = this.#tier;
    for (const pod of members)
      if (pod === p || this.#simulation.random.chance(0.5))
        this.#tier.moveToAnyHost(pod.process.name);
    this.#tier.changeMembers(members);
  };

  /** All pods of a host die for good. */
  readonly hostDied: Story = (p) => {
    for (const pod of this.#tier.onHostOf(p)) {
      pod.kill({ losesDisk: false });
      pod.isDead = true;
    }
  };

  /** A host is cut off together with a front. Its pods are all replaced, and run on. */
  readonly hostReplaced: Story = (p, _q, _r, front) => {
    const lost = this.#tier.onHostOf(p);
    const others = this.#tier.members.filter((it) => !lost.includes(it));
    for (const pod of lost) {
      this.#separate(pod, others);
      this.#replace(pod, [front, ...lost, this.#simulation.random.pick(others)]);
    }
  };

  readonly sequences: readonly Story[] = [
    () => {
      const party = (): Party =>
        this.#simulation.random.pick<Party>([...this.#tier.members, ...this.#fronts]);
      this.#cut([party()], [party()]);
    },
    // Only one front still reaches the old primary.
    (p, q, r, front) =>
      this.#separate(p, [q, r, ...this.#fronts.filter((it) => it !== front)], 5_000),
    // That front loses it too, with a lease that was just renewed.
    (p, q, r, front) => {
      this.#separate(p, [q, r], 4_000);
      this.#later(800, 1_500, () => {
        this.#breakChannels(p);
        this.#separate(p, [front], 3_000);
      });
    },
    // An invalidation is lost with its channel.
    (p, _q, _r, front) => {
      this.#cut([p], [front], this.#simulation.random.integer(400, 1_300));
      this.#later(0, 400, () => {
        front.channels.get(p.process.name)?.break();
        if (this.#simulation.random.chance(0.5)) this.#cut([front], [p], 3_000);
      });
    },
    // The only voter forgets its vote.
    (p, q, r) => {
      this.#separate(p, [q], 9_000);
      this.#later(2_700, 3_200, () => {
        this.#restart(r, { downMs: 20 });
        r.onReady = () => {
          this.#separate(p, [r], 3_000);
        };
      });
    },
    // The old primary meets an owner that has lost the newer term with its disk, and that may be
    // unable to copy it.
    (p, q, r) => {
      this.#separate(p, [q, r], 12_000);
      this.#later(3_500, 4_500, () => {
        this.#restart(r, { downMs: 20, losesDisk: true });
        q.silentUntilMs = this.#untilMs(8_000);
        if (this.#simulation.random.chance(0.5)) this.#separate(q, [r], 8_000);
        this.#separate(p, [r], 0);
      });
    },
    // Both owners that have the last writes go.
    (p, q, r) => {
      this.#separate(p, [q], 3_000);
      this.#later(300, 1_500, () => {
        this.#restart(r, { downMs: 20, losesDisk: true });
        this.#restart(p, { downMs: 6_000, losesDisk: false });
      });
    },
    // A write fails at a backup, and the two others go on without it. Later it is back.
    (p, q, r) => {
      this.#cut([q], [p], 1_200);
      this.#separate(p, [r], 1_200);
      this.#later(1_100, 1_200, () => this.#separate(q, [p, r], 5_000));
    },
    // Members change while an owner is behind. The joining pods may not hear the primary, or hear
    // only its writes, so that it keeps its term without their votes.
    (p, q, r) => {
      const { random } = this.#simulation;
      const { all, members } = this.#tier;
      const joining = all.filter((pod) => !members.includes(pod));
      this.#separate(p, [q], 9_000);
      const heard = random.pick(["all", "nothing", "writes"]);
      if (heard === "nothing") this.#cut([p], joining);
      if (heard === "writes") for (const pod of joining) p.silentTo.set(pod, this.#untilMs(6_000));
      const next = [...new Set([...joining, q, random.pick([p, r]), r, p])].slice(0, 3);
      this.#tier.changeMembers(next, () => this.#pause(p, 8_000));
    },
    // A primary stops while a holder does not hear it. After a short pause it has running calls.
    (p, q, r, front) => {
      this.#cut([p], [front], 3_000);
      const afterMs = this.#simulation.random.integer(0, 300);
      if (this.#simulation.random.chance(0.5)) this.#pause(p, afterMs);
      this.#later(afterMs, afterMs, () => this.single.podStopped(p, q, r, front));
    },
    // The last votes are late.
    (p, q, r) => {
      for (const { process } of [q, r])
        this.#simulation.network.slowDown(process, [p.process], this.#untilMs(3_000));
      this.#later(1_000, 1_000, () => this.#cut([p], [q, r], 5_000));
      this.#later(2_900, 3_300, () => this.#separate(p, this.#fronts, 3_000));
    },
    // The last renewal is late.
    (p, _q, _r, front) => {
      this.#simulation.network.slowDown(p.process, [front.process], this.#untilMs(3_000));
      this.#later(300, 1_500, () => this.#separate(p, [front], 3_000));
    },
    // A deposed primary wakes up to a front that reaches nobody else.
    (p, q, r, front) => {
      this.#pause(p, 4_000);
      this.#separate(p, [q, r], 5_000);
      this.#separate(front, [q, r], 5_000);
    },
    // A disk is lost while members change.
    (...parties) => {
      this.single.membersChanged(...parties);
      const pod = this.#simulation.random.pick(this.#tier.members);
      this.#later(0, 3_000, () => this.#restart(pod, { losesDisk: true }));
    },
  ];

  /** Restarts with a kept store, dead nodes, and pods that are replaced while they still run. */
  readonly restarts: readonly Story[] = [
    // A node is dead for good, and other containers restart.
    (p, q, r) => {
      const { random } = this.#simulation;
      const dead = random.pick([p, q]);
      if (this.#tier.mayLoseDisk(dead)) {
        dead.kill({ losesDisk: false });
        dead.isDead = true;
      }
      for (const pod of [random.pick([p, q, r]), r])
        this.#later(0, 4_000, () => this.#restart(pod, { losesDisk: false }));
    },
    // All containers restart at once, or all machines are rebooted in order.
    () => {
      const { random } = this.#simulation;
      const isReboot = random.chance(0.5) && this.#tier.all.every(({ isDead }) => !isDead);
      for (const pod of this.#tier.members) {
        this.#restart(pod, { losesDisk: false });
        if (isReboot) pod.disk = pod.disk.snapshot();
      }
    },
    // A machine fails, and loses the last writes. The third owner has missed them.
    (p, q, r) => {
      const flushed = r.disk.snapshot();
      this.#separate(p, [q], 9_000);
      this.#later(300, 1_500, () => {
        if (!this.#tier.mayLoseDisk(r)) return;
        this.#restart(r, { downMs: 20, losesDisk: false });
        r.disk = flushed;
        this.#separate(p, [r], 6_000);
      });
    },
    // A new store is killed while it copies.
    (p, q, r) => {
      this.#separate(p, [q], 9_000);
      this.#later(300, 1_500, () => {
        this.#restart(r, { downMs: 20, losesDisk: true });
        this.#separate(p, [r], 6_000);
        this.#later(30, 800, () => this.#restart(r, { downMs: 20, losesDisk: false }));
      });
    },
    // An owner restarts with its last configuration, after others have copied from it.
    (p, q, r, front) => {
      this.single.membersChanged(p, q, r, front);
      for (const pod of [q, r])
        this.#later(0, 4_000, () => this.#restart(pod, { downMs: 20, losesDisk: false }));
    },
    // A pod leaves, misses the epochs in which others have its keys, and joins again.
    (_p, q, r) => {
      const before = this.#tier.members;
      const others = this.#tier.all.filter((pod) => pod !== q && pod !== r);
      this.#tier.changeMembers(others, () => {
        for (const pod of [q, r]) this.#restart(pod, { downMs: 2_100, losesDisk: false });
        this.#later(2_000, 2_000, () => {
          for (const pod of [q, r]) this.#separate(pod, others, 1_500);
          this.#tier.changeMembers(before);
        });
      });
    },
    // A pod is replaced. One owner still talks to the old one, which restarts.
    (p, q, r, front) => {
      const { random } = this.#simulation;
      const [old, other] = random.chance(0.5) ? [p, r] : [r, p];
      this.#separate(old, [q, other], 600);
      if (this.#replace(old, [q, front]) === undefined) return;
      this.#later(100, 500, () => {
        this.#separate(q, [other, this.#tier.named(old.process.name)], 9_000);
        this.#separate(old, [other], 9_000);
        for (const pod of [old, q])
          if (random.chance(0.4))
            this.#later(0, 900, () => this.#restart(pod, { downMs: 20, losesDisk: false }));
      });
    },
    // A new store copies from a pod that has been replaced. Only its successor has the last writes.
    (p, q, r) => {
      this.#separate(r, [p, q], 9_000);
      const successor = this.#replace(r, []);
      if (successor === undefined) return;
      this.#later(2_000, 2_500, () => this.#separate(p, [q], 3_000));
      successor.onReady = () =>
        this.#later(600, 900, () => {
          this.#restart(p, { downMs: 20, losesDisk: true });
          this.#tier.mislead(p, r, this.#untilMs(300));
          this.#separate(p, [r], 0);
          this.#separate(p, [q, successor], 300);
        });
    },
    // A pod is replaced while it copies. Each of the two reaches another owner first.
    (p, q, r) => {
      if (!this.#tier.mayLoseDisk(r) || r.engine === undefined) return;
      this.#restart(r, { downMs: 20, losesDisk: true });
      this.#separate(r, [p], 400);
      this.#later(30, 60, () => {
        const successor = this.#replace(r, [this.#simulation.random.pick([p, q])]);
        if (successor !== undefined) this.#separate(successor, [q], 400);
        this.#separate(p, [q], 6_000);
      });
    },
    // A primary is replaced, and goes on writing to one owner.
    (p, _q, r) => {
      this.#separate(p, [r], 3_000);
      p.silentUntilMs = this.#untilMs(3_000);
      this.#replace(p, this.#fronts);
    },
    // Pods join, and reach only an owner that is behind, or a primary has not heard of them.
    (p, q, r) => {
      const joining = this.#tier.all.filter((pod) => ![p, q, r].includes(pod));
      this.#separate(p, [q], 6_000);
      this.#later(500, 1_500, () => {
        const isUnaware = this.#simulation.random.chance(0.5);
        if (isUnaware) p.silentUntilMs = this.#untilMs(1_500);
        for (const pod of joining) this.#separate(pod, isUnaware ? [p] : [p, r], 2_000);
        this.#tier.changeMembers([...joining, q]);
      });
    },
  ];

  /** These break the assumption about clocks, on which only reads depend. */
  readonly wrongClocks: readonly Story[] = [
    (p) => {
      if (p.process.isPaused) return;
      this.#pause(p, 5_000);
      p.process.shiftClock(0.99 * (this.#simulation.world.nowMs - p.process.pausedUntilMs));
    },
    (_p, q) => q.process.shiftClock(4_000 * this.#simulation.random.next()),
    (p, q, r, front) => {
      p.silentUntilMs = this.#untilMs(2_000);
      this.#separate(p, [q, front], 2_000);
      front.channels.get(p.process.name)?.break();
      for (const { process } of [q, r]) process.shiftClock(4_000);
    },
  ];

  #untilMs(forMs?: number): number {
    const { world, random } = this.#simulation;
    const lastsMs =
      forMs ?? (this.#isSingle ? 6_000 : random.next() * random.pick([300, 2_000, 6_000]));
    return Math.max(world.nowMs, Math.min(world.nowMs + lastsMs, this.#calmFromMs));
  }

  #later(leastMs: number, mostMs: number, act: () => void): void {
    const { world, random } = this.#simulation;
    world.after(random.integer(leastMs, mostMs), () => {
      if (world.nowMs < this.#calmFromMs) act();
    });
  }

  #cut(from: readonly Party[], to: readonly Party[], forMs?: number): void {
    const { world, network } = this.#simulation;
    const untilMs = this.#untilMs(forMs);
    for (const one of from)
      for (const other of to) network.cut(one.process, other.process, untilMs);
    const names = (parties: readonly Party[]) => parties.map(({ process }) => process.name).join();
    world.note(() => `cut from ${names(from)} to ${names(to)} until ${untilMs.toFixed(0)}`);
  }

  #separate(
    one: Party,
    others: readonly Party[],
    forMs = this.#untilMs() - this.#simulation.world.nowMs,
  ): void {
    this.#cut([one], others, forMs);
    this.#cut(others, [one], forMs);
  }

  #pause({ process }: Party, forMs?: number): void {
    const untilMs = Math.max(process.pausedUntilMs, this.#untilMs(forMs));
    process.pausedUntilMs = untilMs;
    this.#simulation.world.note(() => `${process.name} is paused until ${untilMs.toFixed(0)}`);
  }

  #breakChannels(pod: ReliefPod): void {
    for (const channel of pod.channels.values()) channel.break();
  }

  #restart(
    pod: ReliefPod,
    options: { readonly downMs?: number; readonly losesDisk?: boolean } = {},
  ): void {
    const { world, random } = this.#simulation;
    const { downMs, losesDisk = random.chance(0.6) } = options;
    if (pod.engine === undefined) return;
    pod.kill({ losesDisk: losesDisk && this.#tier.mayLoseDisk(pod) });
    world.at(this.#untilMs(downMs), () => pod.start());
  }

  /** @param knownTo these look for the member at the old pod for a while. @returns the new pod. */
  #replace(pod: ReliefPod, knownTo: readonly Party[]): ReliefPod | undefined {
    const { world } = this.#simulation;
    const tier = this.#tier;
    if (!tier.mayLoseDisk(pod)) return undefined;
    const successor = tier.replace(pod);
    for (const party of knownTo) tier.mislead(party, pod, this.#untilMs(10_000));
    if (pod.disk.saved?.acceptedPod === pod.podName) return successor;
    // The old pod cannot know that it is the old one. If it wins, a person deletes the other.
    tier.hasRivals = true;
    world.at(this.#calmFromMs, () => {
      pod.kill({ losesDisk: false });
      pod.isDead = true;
    });
    world.at(this.#calmFromMs + 1_000, () => {
      if (successor.engine?.isReplaced !== true) return;
      successor.kill({ losesDisk: true });
      successor.start();
    });
    return successor;
  }

  #restartFront(front: Front, how: "stop" | "kill"): void {
    if (!front.isUp) return;
    front.isHurt = true;
    front[how]();
    this.#simulation.world.at(this.#untilMs(), () => front.start());
  }
}
