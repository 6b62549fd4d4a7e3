/**
 * A program's side of the stream `Work` (work.proto).
 *
 * Each free slot is one unit of credit. An attempt fills its slot until its function has ended or
 * is suspended, also if its stream has ended, so never more than `concurrency` functions run.
 */
import type {
  Job,
  Settle,
  WorkCommand,
  WorkEvent,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Refusal } from "./job-error.ts";
import type { StuckAttempts } from "./stuck-attempts.ts";
import { WaitGroup } from "./wait-group.ts";
import { type ClientStream, type Endpoint, Reconnector } from "../client-stream.ts";
import type { WarningListener } from "../warning.ts";
import { type CapabilitySpec, contractMessage } from "./work-backend.ts";

/** The result of an attempt. */
export type Settlement = Settle["kind"];

/** An attempt whose lease has ended is settled with this, unless it has a result. */
export const abortedSettlement: Settlement = { case: "release", value: "The work was stopped." };

/** After the grace period, the sidecar has this long to confirm the settlements. */
const confirmMs = 30_000;

const shuttingDown = "The worker is shutting down.";

const leaseEnded: Refusal = { code: "STALE_LEASE", message: "its lease has ended" };

/** One attempt at a job. */
export class Attempt {
  readonly job: Job;
  /** Its worker is closing, so it should give the job back at its next step. */
  isClosing = false;
  /** Its lease has ended. */
  isAborted = false;
  /** Its lease has ended because the job was cancelled or has expired. */
  isWithdrawn = false;
  /** What it has really cost, if its function has said so. */
  cost: number | undefined;
  onAbort: (() => void) | undefined;
  /** Gets the response to the save in flight. */
  onSaved: ((refusal: Refusal | undefined) => void) | undefined;
  /** Undefined once the attempt is settled, or its stream has ended. */
  #stream: ClientStream<WorkCommand> | undefined;
  /** Created lazily, because most functions never read their signal. */
  #abort: AbortController | undefined;
  #reportedStep = "";

  constructor(job: Job, stream: ClientStream<WorkCommand> | undefined) {
    this.job = job;
    this.#stream = stream;
  }

  /** Aborts when nobody needs the result any more. */
  get signal(): AbortSignal {
    return (this.#abort ??= new AbortController()).signal;
  }

  /** The lease has ended. */
  abort(reason: string): void {
    this.isAborted = true;
    this.abortSignal(reason);
    this.onSaved?.(leaseEnded);
    this.onAbort?.();
  }

  abortSignal(reason: string): void {
    (this.#abort ??= new AbortController()).abort(new DOMException(reason, "AbortError"));
  }

  /** Resolves when the queue has the checkpoint, or to the refusal. Await it before the next. */
  async save(checkpoint: Uint8Array): Promise<Refusal | undefined> {
    const stream = this.#stream;
    if (stream === undefined || this.isAborted) return leaseEnded;
    const { delivery } = this.job;
    const value = { $typeName: "spillway.app.v1.Save", delivery, checkpoint } as const;
    stream.send(command({ case: "save", value }), checkpoint.length);
    return new Promise((resolve) => (this.onSaved = resolve));
  }

  /** Resolves when the heartbeat has left this process, so the function may block afterwards. */
  async heartbeat(progress: string | undefined): Promise<void> {
    const { delivery } = this.job;
    const value = { $typeName: "spillway.app.v1.Heartbeat", delivery, progress } as const;
    this.#stream?.send(command({ case: "heartbeat", value }));
    await this.#stream?.flushed();
  }

  /** Tells the queue which step runs, for the console. */
  reportStep(step = ""): void {
    if (step === this.#reportedStep || this.isAborted) return;
    this.#reportedStep = step;
    const { delivery } = this.job;
    const value = { $typeName: "spillway.app.v1.Heartbeat", delivery, step } as const;
    this.#stream?.send(command({ case: "heartbeat", value }));
  }

  /** Only the first call has an effect. */
  settle(kind: Settlement): void {
    const value = {
      $typeName: "spillway.app.v1.Settle",
      delivery: this.job.delivery,
      kind,
      cost: this.cost,
    } as const;
    // An error has at most 24,896 characters, of up to 3 bytes each.
    const payloadBytes = kind.case === "complete" ? kind.value.length : 74_688;
    this.#stream?.send(command({ case: "settle", value }), payloadBytes);
    this.#stream = undefined;
  }
}

export interface WorkerComponents {
  readonly endpoint: Endpoint<WorkCommand, WorkEvent>;
  /** The program's own limit. Undefined: only that of the manifest holds. */
  readonly concurrency: number | undefined;
  /** Does one attempt. It must not reject. */
  readonly run: (attempt: Attempt) => Promise<Settlement>;
  readonly warn: WarningListener;
  readonly stuck: StuckAttempts;
}

/** The attempts of one Capability object, across all its streams. */
export class Worker {
  readonly #spec: CapabilitySpec;
  readonly #components: WorkerComponents;
  readonly #reconnector: Reconnector<WorkCommand, WorkEvent>;
  /** The running attempts of the current stream. */
  readonly #attempts = new Map<bigint, Attempt>();
  /** Counts the functions that run, and a `drain` that has no response. */
  readonly #inFlight = new WaitGroup();
  /** Resolves when no job can arrive any more. */
  readonly #drained = Promise.withResolvers<void>();
  #slots = 0;
  #running = 0;
  /** The credit that the current stream has. */
  #credit = 0;
  #isCreditDue = false;
  #phase: "working" | "draining" | "releasing" = "working";

  constructor(spec: CapabilitySpec, components: WorkerComponents) {
    this.#spec = spec;
    this.#components = components;
    const value = {
      $typeName: "spillway.app.v1.OpenWorker",
      capability: spec.name,
      contract: contractMessage(spec.contract),
    } as const;
    this.#reconnector = new Reconnector({
      ...components,
      subject: `Capability ${spec.name}`,
      open: command({ case: "open", value }),
      keepsProcessAlive: true,
      onEvent: (event) => this.#onEvent(event),
      onEnd: () => this.#onEnd(),
    });
  }

  /** Takes no more jobs, waits up to `graceMs` for the others, and releases the rest. */
  async close(graceMs: number): Promise<void> {
    const reconnector = this.#reconnector;
    this.#phase = "draining";
    for (const attempt of this.#attempts.values()) attempt.isClosing = true;
    this.#components.stuck.clear();
    reconnector.stopReconnecting();
    if (reconnector.stream === undefined) this.#drained.resolve();
    reconnector.stream?.send(
      command({ case: "drain", value: { $typeName: "spillway.app.v1.Drain" } }),
    );
    this.#inFlight.add();
    void this.#drained.promise.then(() => this.#inFlight.done());
    await this.#inFlight.wait(graceMs);
    this.#phase = "releasing";
    for (const attempt of this.#attempts.values()) {
      attempt.settle({ case: "release", value: shuttingDown });
      attempt.abort(shuttingDown);
    }
    const timer = setTimeout(() => reconnector.stream?.cancel(), confirmMs);
    await this.#drained.promise;
    reconnector.stream?.halfClose();
    await reconnector.stopped;
    clearTimeout(timer);
    await reconnector.close();
  }

  #onEvent({ kind }: WorkEvent): void {
    const { warn } = this.#components;
    switch (kind.case) {
      case "opened":
        this.#setSlots(kind.value.concurrency);
        break;
      case "concurrency":
        this.#setSlots(kind.value);
        break;
      case "job":
        this.#credit -= 1;
        void this.#run(new Attempt(kind.value, this.#reconnector.stream));
        break;
      case "cancellation": {
        const attempt = this.#attempts.get(kind.value.delivery);
        if (attempt !== undefined) attempt.isWithdrawn = kind.value.isWithdrawn === true;
        this.#abort(attempt, kind.value.reason);
        break;
      }
      case "saved":
        this.#attempts.get(kind.value.delivery)?.onSaved?.(kind.value.refusal);
        break;
      case "refused": {
        const { id, refusal } = kind.value;
        const message = `The outcome of job ${id} was not accepted: ${refusal?.message}`;
        warn({ code: "RESULT_LOST", message });
        break;
      }
      case "suspended": {
        const { code } = kind.value;
        const message = `The Capability ${this.#spec.name} takes no jobs: ${kind.value.message}`;
        if (code === "DRAINING") break;
        warn({ code: code === "CONTRACT_MISMATCH" ? code : "REFUSED", message });
        break;
      }
      case "drained":
        this.#drained.resolve();
        break;
      case undefined:
        break;
    }
  }

  #onEnd(): void {
    const attempts = [...this.#attempts.values()];
    this.#attempts.clear();
    this.#credit = 0;
    if (this.#phase !== "working") this.#drained.resolve();
    for (const attempt of attempts) {
      this.#abort(attempt, "The connection to the sidecar was lost, so the lease has ended.");
    }
  }

  #abort(attempt: Attempt | undefined, reason: string): void {
    if (attempt !== undefined && this.#phase === "working")
      this.#components.stuck.add(attempt, this.#slots);
    attempt?.abort(reason);
  }

  async #run(attempt: Attempt): Promise<void> {
    if (this.#phase === "releasing") {
      attempt.settle({ case: "release", value: shuttingDown });
      return;
    }
    const { delivery } = attempt.job;
    attempt.isClosing = this.#phase === "draining";
    this.#attempts.set(delivery, attempt);
    this.#running += 1;
    this.#inFlight.add();
    const settlement = await this.#components.run(attempt);
    if (this.#attempts.get(delivery) === attempt) this.#attempts.delete(delivery);
    if (attempt.isAborted) this.#components.stuck.delete(attempt);
    this.#running -= 1;
    // Scheduled before the stream schedules its own flush, so that both travel in one message.
    if (!this.#isCreditDue) setImmediate(() => this.#grantCredit());
    this.#isCreditDue = true;
    // The queue may still accept a late result. But an error may have been caused by the abort.
    const isCausedByAbort = attempt.isAborted && settlement.case !== "complete";
    attempt.settle(isCausedByAbort ? abortedSettlement : settlement);
    this.#inFlight.done();
  }

  #setSlots(ofManifest: number): void {
    const { concurrency = ofManifest, warn } = this.#components;
    if (concurrency > ofManifest && this.#slots !== ofManifest) {
      const message =
        `The Capability ${this.#spec.name} has the concurrency ${concurrency} in its code, but its ` +
        `manifest allows only ${ofManifest}. Raise spec.concurrency, and remove the option.`;
      warn({ code: "OPTION_IGNORED", message });
    }
    this.#slots = Math.min(concurrency, ofManifest);
    this.#grantCredit();
  }

  #grantCredit(): void {
    const { stream } = this.#reconnector;
    const free = this.#slots - this.#running - this.#credit;
    this.#isCreditDue = false;
    if (stream === undefined || free <= 0 || this.#phase !== "working") return;
    this.#credit += free;
    stream.send(command({ case: "credit", value: free }));
  }
}

function command(kind: WorkCommand["kind"]): WorkCommand {
  return { $typeName: "spillway.app.v1.WorkCommand", kind };
}
