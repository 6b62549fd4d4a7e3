/** The disk of one queue. It has the real layout, above a store with atomic commits. */
import type {
  ReplicaWrite,
  ReplicaWritten,
  StoredReplica,
} from "../../../sidecar/work/replication/index.ts";
import { type Commit, LogSlots } from "../../../sidecar/work/host/log-slots.ts";
import { silentLogger } from "../../../runtime/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";

type Entry = { readonly key: string; readonly bytes: Uint8Array; readonly writtenAtMs: number };

/** The process that has mounted the disk. */
interface Writer {
  /** Runs the step, unless the process has ended. */
  run(step: () => void): void;
  handle(written: ReplicaWritten): void;
}

export class SimDisk {
  /** Until then each commit fails, some of them after they were written. */
  failsUntilMs = 0;
  /** Until then no space can be reserved. */
  fullUntilMs = 0;
  /** The space that the process has reserved and not released. */
  reservedBytes = 0;
  /** The number of writes that a crash has interrupted. */
  torn = 0;
  /** Called when a write has several commits, or belongs to a fill. */
  onFill: (() => void) | undefined;
  readonly #dependencies: { readonly world: World; readonly random: SeededRandom };
  readonly #maxCommitMs: number;
  readonly #slots = new Map<string, Map<string, Entry>>();
  /** The commits since the last mount, which `#slots` does not have yet. */
  #log: { readonly commit: Commit; readonly atMs: number }[] = [];
  #isWriting = false;
  #replica: LogSlots;

  constructor(
    dependencies: { readonly world: World; readonly random: SeededRandom },
    maxCommitMs: number,
  ) {
    this.#dependencies = dependencies;
    this.#maxCommitMs = maxCommitMs;
    this.#replica = this.#open();
  }

  get isFull(): boolean {
    return this.#dependencies.world.nowMs < this.fullUntilMs;
  }

  /** A new pod starts. The one before has ended, because the disk is locked. */
  mount(): StoredReplica {
    for (const { commit, atMs } of this.#log.splice(0)) this.#replay(commit, atMs);
    if (this.#isWriting) this.torn += 1;
    this.#isWriting = false;
    this.reservedBytes = 0;
    this.#replica = this.#open();
    return this.#replica.read();
  }

  /** A power cut loses the commits from this time on. Recovery has synced those of earlier pods. */
  loseSince(sinceMs: number): void {
    this.#log = this.#log.filter(({ atMs }) => atMs < sinceMs);
  }

  write(pod: Writer, write: ReplicaWrite): void {
    const replica = this.#replica;
    const done = (hasFailed: boolean): void => {
      this.#isWriting = false;
      pod.handle({ type: "replicaWritten", hasFailed });
    };
    this.#isWriting = true;
    if (write.kind !== "change") this.onFill?.();
    this.#commitAll(pod, replica.commitsOf(write)[Symbol.iterator](), (isWritten) => {
      if (!isWritten) return done(true);
      this.#commitAll(pod, replica.cleanUpAfter(write)[Symbol.iterator](), () => done(false));
    });
  }

  #commitAll(pod: Writer, commits: Iterator<Commit>, done: (isWritten: boolean) => void): void {
    const { random, world } = this.#dependencies;
    const next = commits.next();
    if (next.done === true) return done(true);
    const fails = world.nowMs < this.failsUntilMs;
    const store = () => this.#log.push({ commit: next.value, atMs: world.nowMs });
    // A crash leaves a commit that began either whole or not at all.
    const isEarly = random.chance(0.5);
    if (isEarly) store();
    world.after(random.next() * this.#maxCommitMs, () => {
      pod.run(() => {
        if (fails) return done(false);
        if (!isEarly) store();
        this.#commitAll(pod, commits, done);
      });
    });
  }

  #replay({ slot, jobs, isSnapshot }: Commit, writtenAtMs: number): void {
    const entries = (isSnapshot ? undefined : this.#slots.get(slot)) ?? new Map<string, Entry>();
    this.#slots.set(slot, entries);
    for (const { key, bytes } of jobs) {
      if (bytes === undefined) entries.delete(key);
      else entries.set(key, { key, bytes, writtenAtMs });
    }
  }

  #open(): LogSlots {
    const nowMs = (): number => this.#dependencies.world.nowMs;
    const refuse = () => Promise.reject(new Error("the simulation commits by itself"));
    const store = {
      list: (slot: string) => this.#slots.get(slot)?.values() ?? [],
      write: refuse,
      commit: refuse,
      tryReserve: (sizeBytes: number) => {
        if (!this.isFull) this.reservedBytes += sizeBytes;
        return !this.isFull;
      },
      release: (sizeBytes: number) => void (this.reservedBytes -= sizeBytes),
      isDamaged: false,
    };
    const clocks = { clock: { nowMs }, wallClock: { nowEpochMs: nowMs } };
    // `isGroupOfOne` chooses only the share of the space and the sync, which this class replaces.
    return new LogSlots(
      { name: "queue", uid: () => "uid", isGroupOfOne: false },
      { store, ...clocks, logger: silentLogger },
    );
  }
}
