/**
 * The steps, sleeps and cursor of one attempt. batch.ts adds the batches, and execution.ts explains
 * how these calls end an attempt, and when a failure is saved.
 *
 * Each attempt runs the function from its beginning, and finds the checkpoint's entries by their
 * names. A call resolves only when the queue has its change.
 */
import { createHash } from "node:crypto";
import { isDate } from "node:util/types";
import type { Job } from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import { maxDelayMs, maxDurationMs } from "../../../../sidecar/work/core/limits.ts";
import { withCauses } from "../../error-chain.ts";
import { checkFunction } from "../../option-types.ts";
import type { Refusal } from "../job-error.ts";
import { InterruptedError, isInspectable, RejectError } from "../work-error.ts";
import type { Attempt } from "../worker.ts";
import type { AfterJson } from "./after-json.ts";
import { Checkpoint, type Entry, type EntryType, parse, typeOf } from "./checkpoint.ts";
import { type Ending, type Execution, Halt, leaseEnded, type Stop } from "./execution.ts";
import { StepError, stepErrorOf } from "./step-error.ts";

/** The clock of the steps, and the faults that a test asks for. */
export interface StepsEnvironment {
  nowEpochMs(): number;
  /** Whether the attempt ends now that the result of this name is saved. */
  crashesAfter?(name: string): boolean;
}

/** The program has thrown an error. */
export interface Failure {
  readonly type: "thrown";
  readonly error: unknown;
  /** The name of the step or batch that has caused it. */
  readonly step?: string;
  /** Why it may not be retried: a failure was saved in the last attempt, or this one is saved. */
  readonly finalBy?: "lastAttempt" | "savedFailure";
}

/** An ending that needs nothing more of the steps. */
export type Conclusion<Result> =
  | Exclude<Ending<Result>, { type: "suspended" | "thrown" }>
  | Failure;

type FailedEntry = Entry & Required<Pick<Entry, "failure">>;

const maxNameBytes = 256;

/** A checkpoint has no room for more failures than this. */
const causeBounds = { maxErrors: 2_000, maxMembers: 1_000 };

/** Such a name stands in a key as it is. An HTTP header would lose spaces at its ends. */
const plainName = /^(?! )[ -~]{1,64}(?<! )$/;

export class Steps {
  readonly execution: Execution;
  readonly #attempt: Attempt;
  readonly #environment: StepsEnvironment;
  readonly #checkpoint: Checkpoint;
  readonly #usedNames = new Set<string>();
  readonly #runningNames = new Set<string>();
  /** The keys are the StepErrors of this attempt. One that is replayed has no original. */
  readonly #failures = new Map<unknown, { readonly name: string; readonly original?: unknown }>();
  /** When to try again, if the queue had no room for a save. */
  #roomEpochMs: number | undefined;
  #hasWorked = false;

  constructor(attempt: Attempt, execution: Execution, environment: StepsEnvironment) {
    this.execution = execution;
    this.#attempt = attempt;
    this.#environment = environment;
    this.#checkpoint = new Checkpoint(attempt);
  }

  get job(): Job {
    return this.#attempt.job;
  }

  /** See `WorkContext.isLastAttempt`. */
  get isLastAttempt(): boolean {
    return this.job.isLastAttempt || this.#checkpoint.hasFailureOfLastAttempt;
  }

  /** The last cursor that was saved. */
  get cursor(): unknown {
    const { isForeign, cursorText } = this.#checkpoint;
    if (!isForeign) return cursorText === undefined ? undefined : parse(cursorText);
    this.reject(foreignCheckpoint);
    throw new InterruptedError(foreignCheckpoint);
  }

  nowEpochMs(): number {
    return Math.floor(this.#environment.nowEpochMs());
  }

  /** See `WorkContext.save`. */
  save(cursor: unknown): Promise<void> {
    return this.execution.call(async () => {
      if (this.#checkpoint.isForeign) throw this.reject(foreignCheckpoint);
      this.#checkpoint.cursorText = this.stringify("The cursor", cursor);
      await this.#save("the cursor");
      this.beginWork();
    });
  }

  /** See `WorkContext.step`. */
  step<Result>(given: string, work: (key: string) => Result): Promise<AfterJson<Awaited<Result>>>;
  step(given: string, work: (key: string) => unknown): Promise<unknown> {
    return this.call(given, "step", async (name, saved) => {
      if (saved !== undefined) return saved.result;
      checkFunction(`The second argument of the step "${name}"`, work);
      this.beginWork();
      await this.putResult(await this.#runStep(name, work));
      return this.#checkpoint.get(name)?.result;
    });
  }

  /** See `WorkContext.sleep`. */
  sleep(given: string, until: number | Date): Promise<void> {
    return this.call(given, "sleep", async (name, saved) => {
      const untilEpochMs =
        saved?.untilEpochMs ?? this.#endOf(`The sleep "${name}"`, until, maxDelayMs);
      const isOver = untilEpochMs <= this.nowEpochMs();
      const halt = isOver ? undefined : this.execution.waitUntil(untilEpochMs);
      if (saved === undefined) await this.put({ name, untilEpochMs });
      if (halt !== undefined) throw halt;
    });
  }

  /** See `WorkContext.snooze`. */
  snooze(until: number | Date): Promise<never> {
    return this.execution.callAtOnce(async () => {
      this.#checkOutsideStep("A snooze");
      const untilEpochMs = this.#endOf("A snooze", until, maxDurationMs);
      // A poll uses its token of the rate limit.
      this.#hasWorked = true;
      this.execution.isSnoozed = true;
      throw this.execution.waitUntil(untilEpochMs);
    });
  }

  /** Call it when the execution has ended. It waits for the save in flight. */
  async conclude<Result>(ending: Ending<Result>): Promise<Conclusion<Result>> {
    await this.#checkpoint.flushed();
    if (ending.type === "thrown") return this.#concludeFailure(ending.error);
    if (ending.type !== "suspended") return ending;
    const forgotten = this.execution.isSnoozed ? this.#checkpoint.provisionalFailures() : [];
    return (await this.#forget(forgotten)) ?? this.#sleepUntil(ending.wakeEpochMs);
  }

  /** Runs a call that has a name. `action` gets that as it is in UTF-8, and its entry. */
  call<Result>(
    given: unknown,
    type: EntryType,
    action: (name: string, saved?: Entry<Result>) => Promise<Result>,
  ): Promise<Result> {
    const isRepeat = typeof given === "string" && this.#checkpoint.knows(given.toWellFormed());
    return this.execution.call(async () => {
      const name = this.#takeName(given, type);
      const saved = this.#checkpoint.get<Result>(name);
      if (saved !== undefined && typeOf(saved) !== type) {
        throw this.reject(
          `The ${type} "${name}" was saved as a ${typeOf(saved)}. Use another name.`,
        );
      }
      if (!hasFailure(saved)) return action(name, saved);
      const error = new StepError(name, saved.failure);
      this.#failures.set(error, { name });
      if (saved.failure.isProvisional === true) this.#addPending(saved, error, error);
      throw error;
    }, isRepeat);
  }

  /** Identifies a step or a batch in all attempts, until a redrive restarts the job. */
  keyOf(name: string): string {
    const digest = () => `sha256-${createHash("sha256").update(name).digest("hex")}`;
    return `${this.job.id}.${this.job.generation}.${plainName.test(name) ? name : digest()}`;
  }

  /** Call it before a step or a page. A closing worker lets only a step that has begun go on. */
  beginWork(): void {
    const { execution } = this;
    execution.haltIfEnded();
    const wakeEpochMs = this.#roomEpochMs ?? (this.#attempt.isClosing ? 0 : undefined);
    if (wakeEpochMs === undefined || execution.isInsideStep) return;
    throw execution.waitUntil(wakeEpochMs);
  }

  /** Adds or replaces an entry, and resolves when the queue has it. */
  async put(entry: Entry): Promise<void> {
    this.execution.haltIfStopped();
    const subject = `the ${typeOf(entry)} "${entry.name}"`;
    const { result, ...rest } = entry;
    const text = this.stringify(`The result of ${subject}`, result);
    const head = JSON.stringify(rest);
    this.#checkpoint.set(entry, text ? `${head.slice(0, -1)},"result":${text}}` : head);
    await this.#save(subject);
  }

  /** Saves the entry of a step or a batch that has ended. */
  async putResult(entry: Entry): Promise<void> {
    await this.put(entry);
    if (this.#environment.crashesAfter?.(entry.name) !== true) return;
    const error = {
      $typeName: "spillway.app.v1.ApplicationError",
      code: "CRASHED",
      message: `The test has ended the attempt after the step "${entry.name}".`,
      retryable: true,
      details: "",
    } as const;
    const value = { $typeName: "spillway.app.v1.Fail", error } as const;
    throw this.execution.stop({ type: "stopped", settlement: { case: "fail", value } });
  }

  /** A step or a batch has thrown `original`. @returns what its call must throw. */
  fail(entry: Entry, original: unknown): Error {
    if (isInspectable(original) && original instanceof Halt) return original;
    // An abort may have caused the error.
    this.execution.haltIfStopped();
    const error = stepErrorOf(entry.name, original);
    const { name, code, message } = error;
    const wasLastAttempt = this.isLastAttempt || undefined;
    const run = this.job.run;
    const failure = { name, code, message, wasLastAttempt, run };
    this.#failures.set(error, { name: entry.name, original });
    this.#addPending({ ...entry, failure }, error, original);
    return error;
  }

  /** Makes the job dead. @returns what the call must throw. */
  reject(message: string, code = "INVALID_STEP"): Error {
    return this.execution.stop({ type: "mistake", error: new RejectError(code, message) });
  }

  /** @returns undefined for undefined. Any other value that is not JSON makes the job dead. */
  stringify(subject: string, value: unknown): string | undefined {
    try {
      const text: string | undefined = JSON.stringify(value);
      if (text !== undefined || value === undefined) return text;
    } catch {
      // The error could quote the value, which is as secret as a payload.
    }
    throw this.reject(`${subject} is not JSON. Leave out functions, bigints and cycles.`);
  }

  #takeName(given: unknown, type: EntryType): string {
    if (this.#checkpoint.isForeign) throw this.reject(foreignCheckpoint);
    const sizeBytes = typeof given === "string" ? Buffer.byteLength(given) : 0;
    if (typeof given !== "string" || sizeBytes === 0 || sizeBytes > maxNameBytes) {
      const shown = typeof given === "string" ? `has ${sizeBytes} bytes` : `is a ${typeof given}`;
      throw this.reject(`The name of a ${type} ${shown}. Use text of 1 to ${maxNameBytes} bytes.`);
    }
    const name = given.toWellFormed();
    if (type !== "step") this.#checkOutsideStep(`The ${type} "${name}"`);
    if (this.#usedNames.has(name)) {
      const remedy = `Give each its own${type === "sleep" ? ", or poll with snooze" : ""}.`;
      throw this.reject(`The name "${name}" is used twice in one attempt. ${remedy}`);
    }
    this.#usedNames.add(name);
    return name;
  }

  #addPending(entry: FailedEntry, error: StepError, original: unknown): void {
    const checkpoint = this.#checkpoint;
    const save = (isProvisional: boolean) => {
      if (isProvisional)
        checkpoint.putOffNames = new Set([...checkpoint.putOffNames, ...this.#usedNames]);
      const failure = { ...entry.failure, isProvisional: isProvisional || undefined };
      return this.put({ ...entry, failure });
    };
    const isProvisional = entry.failure.isProvisional === true;
    this.execution.addFailure(error, { original, isProvisional, save });
  }

  async #concludeFailure(error: unknown): Promise<Stop | Failure> {
    const checkpoint = this.#checkpoint;
    const refused = await this.#forget(checkpoint.provisionalFailures());
    if (refused !== undefined) return refused;
    const names = this.#failedStepsIn(error);
    const entries = names.map((name) => checkpoint.get(name));
    const finalBy = checkpoint.hasFailureOfLastAttempt ? "lastAttempt" : undefined;
    const unwrapped = [...this.#failures.values()].findLast((it) => it.original === error);
    const failure = { type: "thrown", error, step: names[0] ?? unwrapped?.name, finalBy } as const;
    if (entries.length === 0 || !entries.every(hasFailure)) return failure;
    const { run = 1 } = this.job;
    // A redrive has forgotten the failure that ended the job, and that one has hidden these.
    const stale = entries.filter((it) => (it.failure.run ?? 1) !== run);
    if (stale.length > 0) return (await this.#forget(stale)) ?? this.#sleepUntil(0);
    for (const it of entries) checkpoint.set({ ...it, failure: { ...it.failure, endedRun: run } });
    return (await this.#saveAtEnd()) ?? { ...failure, finalBy: finalBy ?? "savedFailure" };
  }

  async #forget(entries: readonly Entry[]): Promise<Stop | undefined> {
    for (const entry of entries) this.#checkpoint.forgetFailure(entry);
    return entries.length === 0 ? undefined : this.#saveAtEnd();
  }

  /** @returns how the attempt ends instead, if the save is refused. */
  async #saveAtEnd(): Promise<Stop | undefined> {
    const refusal = await this.#checkpoint.save("the failure of a step");
    if (refusal === undefined) return undefined;
    return stopOf(refusal) ?? this.#sleepUntil(this.nowEpochMs() + (refusal.retryAfterMs ?? 0));
  }

  async #runStep(name: string, work: (key: string) => unknown): Promise<Entry> {
    const startEpochMs = this.nowEpochMs();
    const entry = () => ({ name, durationMs: Math.max(0, this.nowEpochMs() - startEpochMs) });
    const reportOldest = () => this.#attempt.reportStep(this.#runningNames.values().next().value);
    this.#hasWorked = true;
    this.#runningNames.add(name);
    reportOldest();
    try {
      const result = await this.execution.enclose(() => work(this.keyOf(name)));
      return { ...entry(), result };
    } catch (error) {
      throw this.fail(entry(), error);
    } finally {
      this.#runningNames.delete(name);
      reportOldest();
    }
  }

  /** The steps whose StepErrors are the error itself, or among its causes. */
  #failedStepsIn(error: unknown): string[] {
    return withCauses(error, causeBounds).flatMap((it) => this.#failures.get(it)?.name ?? []);
  }

  #checkOutsideStep(subject: string): void {
    if (!this.execution.isInsideStep) return;
    throw this.reject(`${subject} is inside a step or a source. Move it outside.`);
  }

  #endOf(subject: string, until: unknown, maxMs: number): number {
    const nowEpochMs = this.nowEpochMs();
    const durationMs = isDate(until) ? until.getTime() - nowEpochMs : until;
    const isNumber = typeof durationMs === "number";
    if (isNumber && durationMs <= maxMs) return nowEpochMs + Math.max(0, Math.ceil(durationMs));
    throw this.reject(
      `${subject} ${isNumber ? `would last ${durationMs} ms` : `has a ${typeof until}`}. Pass a ` +
        `duration in ms or a Date, at most ${maxMs / 86_400_000} days ahead.`,
    );
  }

  async #save(subject: string): Promise<void> {
    const refusal = await this.#checkpoint.save(subject);
    if (refusal === undefined) {
      this.#hasWorked = true;
      return this.execution.haltIfStopped();
    }
    const stop = stopOf(refusal);
    if (stop !== undefined) throw this.execution.stop(stop);
    this.#roomEpochMs = this.nowEpochMs() + (refusal.retryAfterMs ?? 0);
    throw this.execution.waitUntil(this.#roomEpochMs);
  }

  #sleepUntil(epochMs: number): Stop {
    const delayMs = Math.min(Math.max(0, Math.ceil(epochMs - this.nowEpochMs())), maxDurationMs);
    const hasOnlyLooked = !this.#hasWorked;
    const value = { $typeName: "spillway.app.v1.Sleep", delayMs, hasOnlyLooked } as const;
    return { type: "stopped", settlement: { case: "sleep", value } };
  }
}

const foreignCheckpoint = "The job's checkpoint was not written by steps. Redrive it with restart.";

/** @returns undefined if the queue only lacks the room. */
function stopOf({ code, message }: Refusal): Stop | undefined {
  if (code === "QUEUE_FULL") return undefined;
  if (code !== "PAYLOAD_TOO_LARGE") return leaseEnded;
  return { type: "mistake", error: new RejectError(code, message) };
}

function hasFailure(entry?: Entry): entry is FailedEntry {
  return entry?.failure !== undefined;
}
