/**
 * Stores a queue in the write-ahead log. replication/replica-log.ts explains what is written.
 *
 * The queue has two *slots* in the log, which are used alternately. One has the stored replica: its
 * records by sequence, and a header. A new replica is written to the other slot, with its header
 * last. If both slots have a header, the one with the higher generation is current.
 */
import { create, toBinary } from "@bufbuild/protobuf";
import { JobSchema } from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { ReplicaHeaderSchema } from "../../../proto/gen/spillway/queues/v1/replica_log_pb.ts";
import type { ChangedJobs, HostComponents, QueueStore } from "./host-components.ts";
import { encodeJob } from "../wire/record-codec.ts";
import { tryDecode } from "../wire/try-decode.ts";
import type {
  ReplicaHeader,
  ReplicaWrite,
  ReplicaWritten,
  StoredReplica,
  TimedRecord,
} from "../replication/index.ts";

const headerKey = "header";
/** A fill is encoded and written in parts of this size. */
const partBytes = 1_048_576;
/**
 * Adds are refused beyond this share of the disk. The rest is for garbage and for changes of
 * existing jobs. A dedicated pod also needs as much again for a fill.
 */
const maxShares = { dedicated: 1 / 3, groupOfOne: 3 / 4 } as const;

/** One atomic write to the log. */
export interface Commit extends ChangedJobs {
  readonly slot: string;
}

export interface StoredDemand {
  readonly name: string;
  /** It changes if the Demand is recreated while its queue is still here. */
  readonly uid: () => string;
  /** Its writes reach the disk a second later. */
  readonly isGroupOfOne: boolean;
}

export interface LogSlotsComponents extends Pick<HostComponents, "clock" | "wallClock" | "logger"> {
  readonly store: QueueStore;
}

export class LogSlots {
  readonly #demand: StoredDemand;
  readonly #components: LogSlotsComponents;
  #generation = 0;
  /** Whether the other slot may have records, which take room. */
  #hasLeftovers = true;
  #hasFailed = false;
  #isCleared = false;

  constructor(demand: StoredDemand, components: LogSlotsComponents) {
    this.#demand = demand;
    this.#components = components;
  }

  /** Call it once, before the first write. An earlier Demand of the same name counts as nothing. */
  read({ isCleared = false } = {}): StoredReplica {
    const [found] = (isCleared ? [] : [0, 1])
      .flatMap((generation) => this.#readSlot(generation) ?? [])
      .sort((one, other) => other.header.generation - one.header.generation);
    const { store } = this.#components;
    const share = maxShares[this.#demand.isGroupOfOne ? "groupOfOne" : "dedicated"];
    const space = {
      tryReserve: (sizeBytes: number) => store.tryReserve(sizeBytes, share),
      release: (sizeBytes: number) => store.release(sizeBytes),
    };
    if (found === undefined) return { writers: [], state: undefined, jobs: new Map(), space };
    const { generation, queueId, version: at, lastSequence, lastOutcome } = found.header;
    this.#generation = generation;
    const version = at && { primarySince: at.primarySince, tick: at.tick };
    const state = version && { queueId, version, numbers: { lastSequence, lastOutcome } };
    // A damaged replica is better than none, but it may lack acknowledged changes.
    const writers = store.isDamaged ? [] : found.header.writers;
    return { writers, state, jobs: found.jobs, space };
  }

  /** Never rejects. */
  async write(write: ReplicaWrite): Promise<ReplicaWritten> {
    const { logger } = this.#components;
    try {
      await this.#commitAll(this.commitsOf(write));
    } catch (error) {
      const demand = this.#demand.name;
      if (!this.#hasFailed) logger.error({ err: error, demand }, "cannot write a queue");
      this.#hasFailed = true;
      return { type: "replicaWritten", hasFailed: true };
    }
    this.#hasFailed = false;
    // The write has succeeded whatever becomes of this, and the next one tries it again.
    await this.#commitAll(this.cleanUpAfter(write)).catch(() => undefined);
    return { type: "replicaWritten", hasFailed: false };
  }

  /** Deletes the queue after the write in flight. Never rejects. */
  async clear(): Promise<void> {
    this.#isCleared = true;
    const { store, wallClock } = this.#components;
    const empty = { jobs: [], isSnapshot: true };
    const clear = (it: number) => store.write(this.#slot(it), empty, wallClock.nowEpochMs());
    await Promise.allSettled([0, 1].map(clear));
  }

  /** Take the next commit only when the one before has succeeded. */
  *commitsOf({ kind, records, header }: ReplicaWrite): Iterable<Commit> {
    const isFill = kind !== "change";
    const generation = this.#generation + Number(isFill);
    const slot = this.#slot(generation);
    this.#hasLeftovers ||= isFill;
    let isSnapshot = isFill ? kind === "newFill" : header?.state === undefined;
    let jobs: ChangedJobs["jobs"][number][] = [];
    let sizeBytes = 0;
    for (const { sequence, job } of records) {
      if (isFill && sizeBytes >= partBytes) {
        yield { slot, jobs, isSnapshot };
        jobs = [];
        sizeBytes = 0;
        isSnapshot = false;
      }
      const bytes = job && encodeJob(job);
      jobs.push({ key: String(sequence), bytes });
      sizeBytes += bytes?.length ?? 0;
    }
    if (header !== undefined)
      jobs.push({ key: headerKey, bytes: this.#encode(header, generation) });
    yield { slot, jobs, isSnapshot };
    if (header !== undefined) this.#generation = generation;
  }

  /** Empties the other slot, unless a fill is in progress. */
  *cleanUpAfter({ header }: ReplicaWrite): Iterable<Commit> {
    if (header === undefined || !this.#hasLeftovers) return;
    yield { slot: this.#slot(this.#generation + 1), jobs: [], isSnapshot: true };
    this.#hasLeftovers = false;
  }

  async #commitAll(commits: Iterable<Commit>): Promise<void> {
    const { store, wallClock } = this.#components;
    const method = this.#demand.isGroupOfOne ? "write" : "commit";
    for (const it of commits) {
      if (!this.#isCleared) await store[method](it.slot, it, wallClock.nowEpochMs());
    }
  }

  #slot(generation: number): string {
    return `${this.#demand.name}/${String(generation % 2)}`;
  }

  #encode({ writers, state }: ReplicaHeader, generation: number): Uint8Array {
    const header = create(ReplicaHeaderSchema, {
      demandUid: this.#demand.uid(),
      generation,
      writers: [...writers],
      ...(state && { queueId: state.queueId, version: state.version, ...state.numbers }),
    });
    return toBinary(ReplicaHeaderSchema, header);
  }

  #readSlot(generation: number) {
    const { store, clock, wallClock } = this.#components;
    const clockOffsetMs = wallClock.nowEpochMs() - clock.nowMs();
    const jobs = new Map<number, TimedRecord>();
    let header;
    for (const { key, bytes, writtenAtMs } of store.list(this.#slot(generation))) {
      if (key === headerKey) header = tryDecode(ReplicaHeaderSchema, bytes);
      const record = key === headerKey ? undefined : tryDecode(JobSchema, bytes);
      // If the wall clock was set back, the time of the write must still not be in the future.
      const recordedAtMs = Math.min(clock.nowMs(), writtenAtMs - clockOffsetMs);
      if (record !== undefined) jobs.set(Number(key), { record, recordedAtMs });
    }
    return header?.demandUid === this.#demand.uid() ? { header, jobs } : undefined;
  }
}
