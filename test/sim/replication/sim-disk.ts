/** The disk of a dedicated pod. It has the real layout, above a store with atomic commits. */
import type { QueuePodEffect, StoredReplica } from "../../../sidecar/work/replication/index.ts";
import { type Commit, ReplicaOnDisk } from "../../../sidecar/work/replica-on-disk.ts";
import { silentLogger } from "../../../runtime/index.ts";
import { demandName, type Dependencies } from "./dependencies.ts";
import type { SimPod } from "./sim-pod.ts";

type Entry = { readonly key: string; readonly bytes: Uint8Array; readonly writtenAtMs: number };

export class SimDisk {
  /** Until then each commit fails, some of them after they were written. */
  failsUntilMs = 0;
  /** The number of writes that a crash has interrupted. */
  torn = 0;
  /** Called when a write has several commits, or belongs to a fill. */
  onFill: (() => void) | undefined;
  readonly #dependencies: Dependencies;
  readonly #maxCommitMs: number;
  readonly #slots = new Map<string, Map<string, Entry>>();
  #replica: ReplicaOnDisk;

  constructor(dependencies: Dependencies, maxCommitMs: number) {
    this.#dependencies = dependencies;
    this.#maxCommitMs = maxCommitMs;
    this.#replica = this.#open();
  }

  /** A new pod starts. The one before has ended, because the disk is locked. */
  mount(): StoredReplica {
    this.#replica = this.#open();
    return this.#replica.read();
  }

  write(pod: SimPod, write: Extract<QueuePodEffect, { readonly type: "writeReplica" }>): void {
    const replica = this.#replica;
    const done = (roomBytes: number | undefined): void =>
      pod.handle({ type: "replicaWritten", roomBytes });
    if (write.kind !== "change") this.onFill?.();
    this.#commitAll(pod, replica.commitsOf(write)[Symbol.iterator](), (isWritten) => {
      if (!isWritten) return done(undefined);
      this.#commitAll(pod, replica.cleanUpAfter(write)[Symbol.iterator](), () => done(Infinity));
    });
  }

  #commitAll(pod: SimPod, commits: Iterator<Commit>, done: (isWritten: boolean) => void): void {
    const { random, world } = this.#dependencies;
    const next = commits.next();
    if (next.done === true) return done(true);
    const fails = world.nowMs < this.failsUntilMs;
    // A crash leaves a commit that began either whole or not at all.
    const isEarly = random.chance(0.5);
    if (isEarly) this.#store(next.value);
    world.after(random.next() * this.#maxCommitMs, () => {
      if (!pod.isAlive) this.torn += 1;
      pod.run(() => {
        if (fails) return done(false);
        if (!isEarly) this.#store(next.value);
        this.#commitAll(pod, commits, done);
      });
    });
  }

  #store({ slot, items, isSnapshot }: Commit): void {
    const entries = (isSnapshot ? undefined : this.#slots.get(slot)) ?? new Map<string, Entry>();
    this.#slots.set(slot, entries);
    for (const { key, bytes } of items) {
      if (bytes === undefined) entries.delete(key);
      else entries.set(key, { key, bytes, writtenAtMs: this.#dependencies.world.nowMs });
    }
  }

  #open(): ReplicaOnDisk {
    const nowMs = (): number => this.#dependencies.world.nowMs;
    const store = {
      list: (slot: string) => this.#slots.get(slot)?.values() ?? [],
      commit: () => Promise.reject(new Error("the simulation commits by itself")),
      roomBytes: () => Infinity,
      isDamaged: false,
    };
    const clocks = { clock: { nowMs }, wallClock: { nowEpochMs: nowMs } };
    return new ReplicaOnDisk(
      { name: demandName, uid: () => "uid" },
      { store, ...clocks, logger: silentLogger },
    );
  }
}
