/**
 * The steps, sleeps and cursor of one attempt. sidecar/work/items/checkpoints.ts explains how the
 * queue stores them, and batch.ts adds the batches.
 *
 * **The checkpoint** is JSON in UTF-8, which the Python client writes too, and the console reads:
 * `{ "cursor"?: JSON, "steps": [entry, …] }`, with the entries in the order of their first save.
 * Each attempt runs the function from its beginning, and finds the entries by their names.
 *
 * **Saves.** One save is in flight at a time, and all changes that come meanwhile share the next. A
 * call resolves only when the queue has its change.
 *
 * **States.** An attempt *runs* until it is *interrupted*. From then on each call throws the same
 * `InterruptedError`, and the function's result or error is ignored. The decision is stored here,
 * so neither a `catch` nor a middleware can undo it. There are two ways to be interrupted:
 * - The item is *given back* to wake at a time. A sleep or a batch notes its time, and interrupts
 *   once no other call is active, so that concurrent branches get as far as they can. A closing
 *   worker interrupts at once. Either way running steps are saved, and the earliest time counts.
 * - The attempt is *stopped*, and saves nothing more: the program has made a mistake that no retry
 *   could repair, the queue has refused a save, or the lease has ended.
 *
 * **Failures.** A sleep must not hide a step that fails beside it. So if a call has thrown before
 * the item was given back, any error of the function but the interruption is still a failure.
 * Running steps are saved before a failure too.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Item, Settle } from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { jsonCodec } from "../../../sidecar/contract/message-codec.ts";
import {
  maxCheckpointBytes,
  maxDelayMs,
  maxDurationMs,
} from "../../../sidecar/work/core/limits.ts";
import { checkFunction } from "../option-types.ts";
import type { Refusal } from "./item-error.ts";
import { InterruptedError } from "./work-error.ts";

/** The attempt, as its steps see it. */
export interface StepsAttempt {
  readonly item: Pick<Item, "ticket" | "generation" | "batch" | "checkpoint">;
  readonly isAborted: boolean;
  /** Its worker is closing. */
  readonly isClosing: boolean;
  /** Resolves when the queue has the checkpoint, or to the refusal. It never rejects. */
  save(checkpoint: Uint8Array): Promise<Refusal | undefined>;
}

/** The clock of the steps, and the faults that a test asks for. */
export interface StepsEnvironment {
  nowEpochMs(): number;
  /** Whether the attempt ends now that the result of this name is saved. */
  crashesAfter?(name: string): boolean;
}

/** A step has only a name and a result. A batch gets its result when it has ended. */
export interface Entry<Result = unknown> {
  readonly name: string;
  readonly result?: Result;
  readonly untilEpochMs?: number;
  readonly batch?: BatchEntry;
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

type Sort = "step" | "sleep" | "batch";

const namePattern = /^[ -~]{1,64}$/;

/** Has the steps whose function, or whose batch's source, is the caller. */
const enclosing = new AsyncLocalStorage<Steps>();

/** The checkpoint of one attempt, and how the attempt ends. */
export class Steps {
  readonly #attempt: StepsAttempt;
  readonly #environment: StepsEnvironment;
  /** The entries are JSON text, so that the program cannot change a result that it was given. */
  readonly #entries = new Map<string, string>();
  readonly #usedNames = new Set<string>();
  /** The calls that work, and do not wait for a time. */
  readonly #active = new Set<Promise<unknown>>();
  #cursor: string | undefined;
  #lastSave = Promise.resolve();
  /** The save that has not begun, which a change can still join. */
  #nextSave: Promise<void> | undefined;
  #interruption: InterruptedError | undefined;
  #wakeEpochMs = Infinity;
  #stop: Settle["kind"] | undefined;
  #hasWorked = false;
  #hasFailedCall = false;
  #isFinished = false;

  constructor(attempt: StepsAttempt, environment: StepsEnvironment) {
    this.#attempt = attempt;
    this.#environment = environment;
    const { checkpoint } = attempt.item;
    const saved = checkpoint === undefined ? { steps: [] } : readCheckpoint(checkpoint);
    if (saved === undefined) {
      this.reject("The item's checkpoint was not written by steps. Redrive it with restart.");
    }
    for (const entry of saved?.steps ?? []) this.#entries.set(entry.name, JSON.stringify(entry));
    this.#cursor = JSON.stringify(saved?.cursor);
  }

  get item(): StepsAttempt["item"] {
    return this.#attempt.item;
  }

  /** The last cursor that was saved. */
  get cursor(): unknown {
    if (this.#stop?.case === "reject") throw this.#interrupt("");
    return this.#cursor === undefined ? undefined : parse(this.#cursor);
  }

  nowEpochMs(): number {
    return Math.floor(this.#environment.nowEpochMs());
  }

  /** See `WorkContext.save`. */
  save(cursor: unknown): Promise<void> {
    return this.call(async () => {
      this.#throwIfInterrupted();
      this.#cursor = this.stringify("The cursor", cursor);
      await this.#save("the cursor");
      if (this.#attempt.isClosing) throw this.#giveBackNow();
    });
  }

  /** See `WorkContext.step`. */
  step<Result>(name: string, work: (key: string) => Result | Promise<Result>): Promise<Result> {
    return this.call(async () => {
      if (this.open(name, "step") === undefined) {
        checkFunction(`The second argument of the step "${name}"`, work);
        this.beginWork();
        this.#hasWorked = true;
        await this.putResult({ name, result: await this.enclose(() => work(this.keyOf(name))) });
      }
      return parse<{ result: Result }>(this.#entries.get(name) ?? "{}").result;
    });
  }

  /** See `WorkContext.sleep`. */
  sleep(name: string, durationMs: number): Promise<void> {
    return this.call(async () => {
      const saved = this.open(name, "sleep");
      if (!(typeof durationMs === "number" && durationMs >= 0 && durationMs <= maxDelayMs)) {
        const given =
          typeof durationMs === "number" ? `${durationMs} ms` : `a ${typeof durationMs}`;
        throw this.reject(`The sleep "${name}" is ${given}. It must be 0 ms to 366 days.`);
      }
      const nowEpochMs = this.nowEpochMs();
      const untilEpochMs = saved?.untilEpochMs ?? nowEpochMs + Math.ceil(durationMs);
      const wait = untilEpochMs > nowEpochMs ? this.waitUntil(untilEpochMs) : undefined;
      if (saved === undefined) await this.put({ name, untilEpochMs });
      if (wait !== undefined) throw wait;
    });
  }

  /**
   * Call it when the function has returned or thrown. It waits for the save in flight, and
   * before a sleep or a failure for the active calls. None of those waits for a time.
   * @returns the settlement, or undefined if the function's own result or error counts.
   */
  async finish(hasFailed: boolean, error?: unknown): Promise<Settle["kind"] | undefined> {
    const isFailure =
      hasFailed &&
      (this.#interruption === undefined || (this.#hasFailedCall && error !== this.#interruption));
    const isGivenBack = this.#wakeEpochMs < Infinity && !isFailure;
    this.#interrupt("its function has returned");
    const canSave = this.#stop === undefined && !this.#attempt.isAborted;
    if ((isGivenBack || isFailure) && canSave) await Promise.allSettled(this.#active);
    this.#isFinished = true;
    await this.#lastSave;
    if (this.#stop !== undefined || !isGivenBack) return this.#stop;
    return this.#sleepFor(this.#wakeEpochMs - this.nowEpochMs());
  }

  /** Runs one call of the program. If it throws the result of `waitUntil`, the item sleeps. */
  call<Result>(action: () => Promise<Result>): Promise<Result> {
    const active = action();
    this.#active.add(active);
    const result = active
      .finally(() => this.#active.delete(active))
      .catch(async (error: unknown) => {
        const thrown = error instanceof Wait ? await this.#interruptWhenIdle() : error;
        if (this.#interruption === undefined) this.#hasFailedCall = true;
        // The program may be waiting for another call, or may have returned.
        else result.catch(() => undefined);
        throw thrown;
      });
    return result;
  }

  /** Takes a name for this attempt. @returns its saved entry. */
  open<Result>(name: string, sort: Sort): Entry<Result> | undefined {
    this.#throwIfInterrupted();
    if (typeof name !== "string" || !namePattern.test(name)) {
      const shown = typeof name === "string" ? JSON.stringify(name.slice(0, 80)) : typeof name;
      throw this.reject(
        `The name of a ${sort} is ${shown}. Use 1 to 64 printable ASCII characters.`,
      );
    }
    if (sort !== "step" && enclosing.getStore() === this) {
      throw this.reject(`The ${sort} "${name}" is inside a step or a source. Move it outside.`);
    }
    if (this.#usedNames.has(name)) {
      throw this.reject(`The name "${name}" is used twice in one attempt. Give each its own.`);
    }
    this.#usedNames.add(name);
    const text = this.#entries.get(name);
    const entry = text === undefined ? undefined : parse<Entry<Result>>(text);
    if (entry === undefined || sortOf(entry) === sort) return entry;
    throw this.reject(`The ${sort} "${name}" was saved as a ${sortOf(entry)}. Use another name.`);
  }

  /** Identifies a step or a batch in all attempts, until a redrive restarts the item. */
  keyOf(name: string): string {
    return `${this.item.ticket}.${this.item.generation}.${name}`;
  }

  /** Call it before a step or a page. A closing worker lets only a step that has begun go on. */
  beginWork(): void {
    this.#throwIfInterrupted();
    if (this.#attempt.isClosing && enclosing.getStore() !== this) throw this.#giveBackNow();
  }

  /** Calls a function of the program that may not wait, because waits wait for it. */
  enclose<Result>(work: () => Result): Result {
    return enclosing.run(this, work);
  }

  /** Adds or replaces an entry, and resolves when the queue has it. */
  async put(entry: Entry): Promise<void> {
    const subject = `the ${sortOf(entry)} "${entry.name}"`;
    const { result, ...rest } = entry;
    const text = this.stringify(`The result of ${subject}`, result);
    const head = JSON.stringify(rest);
    this.#entries.set(entry.name, text ? `${head.slice(0, -1)},"result":${text}}` : head);
    await this.#save(subject);
  }

  /** Saves the entry of a step or a batch that has ended. */
  async putResult(entry: Entry): Promise<void> {
    await this.put(entry);
    if (this.#environment.crashesAfter?.(entry.name) !== true) return;
    const message = `The test has ended the attempt after the step "${entry.name}".`;
    const error = { ...errorFields, code: "CRASHED", message, retryable: true };
    throw this.#stopWith({ case: "fail", value: { $typeName: "spillway.app.v1.Fail", error } });
  }

  /** Notes when the item must wake. @returns what the call must throw when its work is done. */
  waitUntil(epochMs: number): Error {
    this.#wakeEpochMs = Math.min(this.#wakeEpochMs, epochMs);
    return new Wait();
  }

  /** Makes the item dead. @returns the error to throw. */
  reject(message: string, code = "INVALID_STEP"): Error {
    const value = { ...errorFields, code, message, retryable: false };
    return this.#stopWith({ case: "reject", value }, message);
  }

  /** @returns undefined for undefined. Any other value that is not JSON makes the item dead. */
  stringify(subject: string, value: unknown): string | undefined {
    try {
      const text: string | undefined = JSON.stringify(value);
      if (text !== undefined || value === undefined) return text;
    } catch {
      // The error could quote the value, which is as secret as a payload.
    }
    throw this.reject(`${subject} is not JSON. Leave out functions, bigints and cycles.`);
  }

  async #save(subject: string): Promise<void> {
    if (this.#isFinished) throw this.#interrupt("");
    const { length } = this.#encode();
    if (length > maxCheckpointBytes) {
      const message =
        `With ${subject} the checkpoint has ${length} bytes, but at most ${maxCheckpointBytes} ` +
        "are allowed. Store large data elsewhere, and save a reference to it.";
      throw this.reject(message, "PAYLOAD_TOO_LARGE");
    }
    await (this.#nextSave ??= this.#lastSave = this.#lastSave.then(() => this.#send()));
    if (this.#stop !== undefined) throw this.#interrupt("");
  }

  async #send(): Promise<void> {
    this.#nextSave = undefined;
    if (this.#stop !== undefined) return;
    const refusal = await this.#attempt.save(this.#encode());
    if (refusal === undefined) this.#hasWorked = true;
    else if (refusal.code === "PAYLOAD_TOO_LARGE") this.reject(refusal.message, refusal.code);
    else if (refusal.code !== "QUEUE_FULL") this.#stopWith(stopped, refusal.message);
    else this.#stopWith(this.#sleepFor(refusal.retryAfterMs ?? 0), refusal.message);
  }

  #encode(): Uint8Array {
    const cursor = this.#cursor === undefined ? "" : `"cursor":${this.#cursor},`;
    return Buffer.from(`{${cursor}"steps":[${[...this.#entries.values()].join(",")}]}`);
  }

  #sleepFor(durationMs: number): Settle["kind"] {
    const delayMs = Math.min(Math.max(0, Math.ceil(durationMs)), maxDurationMs);
    const hasOnlyLooked = !this.#hasWorked;
    return { case: "sleep", value: { $typeName: "spillway.app.v1.Sleep", delayMs, hasOnlyLooked } };
  }

  /** The turn lets the program begin the call that follows the one that has just ended. */
  async #interruptWhenIdle(): Promise<InterruptedError> {
    do {
      await Promise.allSettled(this.#active);
      await nextTurn();
    } while (this.#active.size > 0);
    return this.#interrupt("the item sleeps");
  }

  #giveBackNow(): InterruptedError {
    this.#wakeEpochMs = 0;
    return this.#interrupt("its worker is closing");
  }

  #throwIfInterrupted(): void {
    if (this.#attempt.isAborted) this.#stopWith(stopped, "its signal has aborted");
    // A step that runs may finish while the item is given back, and so may the steps inside it.
    const mayGoOn = enclosing.getStore() === this && this.#stop === undefined && !this.#isFinished;
    if (this.#interruption !== undefined && !mayGoOn) throw this.#interruption;
  }

  #stopWith(settlement: Settle["kind"], reason = "the test has ended it"): InterruptedError {
    this.#stop ??= settlement;
    return this.#interrupt(reason);
  }

  /** Only the first reason counts. */
  #interrupt(reason: string): InterruptedError {
    return (this.#interruption ??= new InterruptedError(`The attempt is over: ${reason}`));
  }
}

/** Ends the work of a call that waits for a time. The program never sees it. */
class Wait extends Error {}

const stopped = { case: "release", value: "The work was stopped." } as const;

const errorFields = { $typeName: "spillway.app.v1.ApplicationError", details: "" } as const;

/** Nothing checks that the value has this type. */
export function parse<Value>(text: string): Value {
  return jsonCodec<Value>("").fromBinary(Buffer.from(text));
}

function sortOf({ untilEpochMs, batch }: Entry): Sort {
  if (batch !== undefined) return "batch";
  return untilEpochMs === undefined ? "step" : "sleep";
}

/** @returns undefined unless the bytes have the form of a checkpoint. */
function readCheckpoint(bytes: Uint8Array): { cursor?: unknown; steps: Entry[] } | undefined {
  try {
    const saved = jsonCodec<{ steps: Entry[] }>("").fromBinary(bytes);
    return saved.steps.every(isEntry) ? saved : undefined;
  } catch {
    return undefined;
  }
}

function isEntry({ name, untilEpochMs = 0, batch }: Entry): boolean {
  if (typeof name !== "string" || !Number.isFinite(untilEpochMs)) return false;
  if (batch === undefined) return true;
  const { demand, id, pages, movedEpochMs } = batch;
  const hasNames = typeof demand === "string" && typeof id === "string";
  return hasNames && Number.isInteger(pages) && Number.isFinite(movedEpochMs);
}
