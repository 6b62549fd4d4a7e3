/**
 * The checkpoint of a job with steps. sidecar/work/jobs/checkpoints.ts explains how the queue
 * stores it.
 *
 * It is JSON in UTF-8, which the Python client writes too, and the console reads:
 * `{ "cursor"?: JSON, "putOff"?: [name, …], "steps": [entry, …] }`. The entries are in the order of
 * their first save. `putOff` has the calls that a suspension has kept from beginning.
 *
 * One save is in flight at a time, and all changes that come meanwhile share the next.
 */
import { jsonCodec } from "../../../../sidecar/contract/message-codec.ts";
import { maxCheckpointBytes } from "../../../../sidecar/work/core/limits.ts";
import type { Refusal } from "../job-error.ts";
import type { Attempt } from "../worker.ts";

/** A step, a sleep or a batch. A batch gets its result when it has ended. */
export interface Entry<Result = unknown> {
  readonly name: string;
  readonly result?: Result;
  readonly failure?: SavedFailure;
  /** How long a step's function has run. */
  readonly durationMs?: number;
  readonly untilEpochMs?: number;
  readonly batch?: BatchEntry;
}

/** The fields of a `StepError`. */
export interface SavedFailure {
  readonly name: string;
  readonly code: string;
  readonly message: string;
  /** The program may have read `isLastAttempt`, so that must stay true in every replay. */
  readonly wasLastAttempt?: true;
  /** Only a suspension has saved it, so nothing depends on it. */
  readonly isProvisional?: true;
  /** The run in which it was saved, unless that is the first. */
  readonly run?: number;
  /** It has made the job dead in this run. A redrive begins another run, which forgets it. */
  readonly endedRun?: number;
}

/** How far a parent has got. */
export interface BatchEntry {
  readonly demand: string;
  readonly id: string;
  /** The number of pages that the children's queue has acknowledged. */
  readonly pages: number;
  /** When the batch was begun, or its last page was added. */
  readonly movedEpochMs: number;
}

interface Saved {
  readonly cursor?: unknown;
  readonly putOff?: readonly string[];
  readonly steps: readonly Entry[];
}

export type EntryType = "step" | "sleep" | "batch";

/** It holds JSON text, so that the program cannot change a value that it was given. */
export class Checkpoint {
  /** Another kind of program has written the job's checkpoint. */
  readonly isForeign: boolean;
  cursorText: string | undefined;
  hasFailureOfLastAttempt = false;
  putOffNames: ReadonlySet<string>;
  readonly #attempt: Attempt;
  readonly #entries = new Map<string, string>();
  #lastSave: Promise<Refusal | undefined> = Promise.resolve(undefined);
  /** The bytes of the save that has not begun, which a change can still join. */
  #unsent: { bytes: Uint8Array } | undefined;

  constructor(attempt: Attempt) {
    const { checkpoint, run = 1 } = attempt.job;
    const saved = checkpoint === undefined ? { steps: [] } : readCheckpoint(checkpoint);
    this.#attempt = attempt;
    this.isForeign = saved === undefined;
    this.cursorText = JSON.stringify(saved?.cursor);
    this.putOffNames = new Set(saved?.putOff);
    for (const entry of saved?.steps ?? []) {
      if ((entry.failure?.endedRun ?? run) === run) this.set(entry);
      else this.forgetFailure(entry);
    }
  }

  get<Result>(name: string): Entry<Result> | undefined {
    const text = this.#entries.get(name);
    return text === undefined ? undefined : parse(text);
  }

  /** Whether an attempt has already made the call of this name. */
  knows(name: string): boolean {
    return this.#entries.has(name) || this.putOffNames.has(name);
  }

  provisionalFailures(): Entry[] {
    const entries = [...this.#entries.values()].map((text) => parse<Entry>(text));
    return entries.filter(({ failure }) => failure?.isProvisional);
  }

  /** The step will run again. A batch keeps its pages. */
  forgetFailure(entry: Entry): void {
    if (entry.batch === undefined) this.#entries.delete(entry.name);
    else this.set({ ...entry, failure: undefined });
  }

  set(entry: Entry, text = JSON.stringify(entry)): void {
    this.#entries.set(entry.name, text);
    this.hasFailureOfLastAttempt ||= entry.failure?.wasLastAttempt === true;
  }

  /**
   * Resolves when the queue has all changes, or to the refusal.
   * @param subject names the last change.
   */
  async save(subject: string): Promise<Refusal | undefined> {
    const cursor = this.cursorText === undefined ? "" : `"cursor":${this.cursorText},`;
    const names = [...this.putOffNames].filter((name) => !this.#entries.has(name));
    const putOff = names.length === 0 ? "" : `"putOff":${JSON.stringify(names)},`;
    const steps = [...this.#entries.values()].join(",");
    const bytes = Buffer.from(`{${cursor}${putOff}"steps":[${steps}]}`);
    if (bytes.length > maxCheckpointBytes) {
      const message =
        `With ${subject} the checkpoint has ${bytes.length} bytes, but at most ` +
        `${maxCheckpointBytes} are allowed. Store large data elsewhere, and save a reference to it.`;
      return { code: "PAYLOAD_TOO_LARGE", message };
    }
    if (this.#unsent === undefined) {
      const unsent = { bytes };
      this.#unsent = unsent;
      this.#lastSave = this.#lastSave.then(() => {
        this.#unsent = undefined;
        return this.#attempt.save(unsent.bytes);
      });
    } else this.#unsent.bytes = bytes;
    return this.#lastSave;
  }

  /** Resolves when no save is in flight. */
  async flushed(): Promise<void> {
    await this.#lastSave;
  }
}

/** Nothing checks that the value has this type. */
export function parse<Value>(text: string): Value {
  return jsonCodec<Value>("").fromBinary(Buffer.from(text));
}

export function typeOf({ untilEpochMs, batch }: Entry): EntryType {
  if (batch !== undefined) return "batch";
  return untilEpochMs === undefined ? "step" : "sleep";
}

/** @returns undefined unless the bytes have the form of a checkpoint. */
function readCheckpoint(bytes: Uint8Array): Saved | undefined {
  try {
    const saved = jsonCodec<Saved>("").fromBinary(bytes);
    // This throws for a value that is nested too deeply to be saved again.
    JSON.stringify(saved);
    return saved.steps.every(isEntry) && Array.isArray(saved.putOff ?? []) ? saved : undefined;
  } catch {
    return undefined;
  }
}

function isEntry({ name, untilEpochMs = 0, batch, failure }: Entry): boolean {
  const texts = [name];
  if (failure !== undefined) texts.push(failure.name, failure.code, failure.message);
  if (batch !== undefined) texts.push(batch.demand, batch.id);
  const { pages, movedEpochMs } = batch ?? { pages: 0, movedEpochMs: 0 };
  const hasTimes = Number.isFinite(untilEpochMs) && Number.isFinite(movedEpochMs);
  return hasTimes && Number.isInteger(pages) && texts.every((it) => typeof it === "string");
}
