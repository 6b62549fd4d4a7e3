/**
 * The records of a queue that are neither jobs nor receipts: blocks of keys, batches, early drops,
 * pauses and tenants. Each has a sequence of its own, so the stores carry them like jobs, without
 * knowing what they mean.
 */
import type {
  Job as JobRecord,
  Record as RecordMessage,
} from "../../../proto/gen/spillway/queues/v1/queues_pb.ts";
import { ChurnMap } from "../../../runtime/pure/collections/churn-map.ts";
import type { JobIdIssuer } from "../core/job-id.ts";

/** A record of any kind. queues.proto describes them. */
export type QueueRecord = Exclude<RecordMessage["kind"], { case: undefined }>;

export type RecordOf<Case extends QueueRecord["case"]> = Extract<
  QueueRecord,
  { case: Case }
>["value"];

/** Some state that is stored as one record. */
export interface Recorded {
  record(nowMs: number): QueueRecord;
}

/** A record that a store has given back. */
export interface RestoredRecord<Value = QueueRecord> {
  readonly record: Value;
  /** The time that the record's durations are relative to. */
  readonly recordedAtMs: number;
  readonly sequence: number;
}

const noBytes = new Uint8Array(0);

/** A job with only its id and state. `create`, and copies of its result, are much slower. */
export function blankRecord(id: string, state: string): JobRecord {
  // biome-ignore format: one line for each field would hide that all are empty.
  return {
    $typeName: "spillway.queues.v1.Job", id, state, request: noBytes, errors: [],
    digest: "", producerId: "", worker: "",
    acquired: 0, failed: 0, run: 0, delivery: 0, position: 0, interrupted: 0,
    addNumber: 0, contractTag: 0,
    createdMsAgo: 0, readyInMs: 0, readyMsAgo: 0, startedMsAgo: 0, durationMs: 0,
  };
}

/** The job that a record describes, if it does. */
export function jobIn(record: RecordMessage["kind"] | undefined): JobRecord | undefined {
  return record?.case === "job" ? record.value : undefined;
}

export class StateRecords {
  readonly #idIssuer: JobIdIssuer;
  readonly #onChange: (sequence: number) => void;
  readonly #bySequence = new ChurnMap<number, Recorded>();

  /** @param onChange called when a record must be written or deleted. */
  constructor(idIssuer: JobIdIssuer, onChange: (sequence: number) => void) {
    this.#idIssuer = idIssuer;
    this.#onChange = onChange;
  }

  get size(): number {
    return this.#bySequence.size;
  }

  sequences(): Iterable<number> {
    return this.#bySequence.keys();
  }

  record(sequence: number, nowMs: number): QueueRecord | undefined {
    return this.#bySequence.get(sequence)?.record(nowMs);
  }

  /** Has a new or changed record written. @returns its sequence. */
  put(recorded: Recorded, sequence = this.#idIssuer.next()): number {
    this.#bySequence.set(sequence, recorded);
    this.#onChange(sequence);
    return sequence;
  }

  remove(sequence: number | undefined): void {
    if (sequence === undefined) return;
    this.#bySequence.delete(sequence);
    this.#onChange(sequence);
  }
}
