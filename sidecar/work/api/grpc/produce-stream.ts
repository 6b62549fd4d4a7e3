/**
 * The sidecar's side of the `Produce` stream, on which a program adds jobs and receives their
 * outcomes. work.proto describes the protocol as a client sees it.
 *
 * **States.** An add is *pending* from its arrival until its `added` or `refused` has been sent.
 * After `added` its job is *open*, until the outcome is queued or the program sends `unwatch`
 * (open-jobs.ts). The stream does not track a job that was added `without_outcome`. After a
 * half-close, the stream ends when no add or call is pending and no job is open.
 *
 * **Flow control.** A window limits the pending adds, so the sidecar can always read: a full queue
 * holds up adds, but never a `cancel` behind them. The window also limits how much the sidecar
 * buffers for a program that does not read. Calls have a limit of their own, so that a full queue
 * does not hold them up.
 *
 * **Invariants.** Each add or watch gets one response. Each open job gets one outcome, on this
 * stream or, after a `watch`, on a later one. No outcome precedes its `added`.
 *
 * **Reconnects.** The stream has no state that a reconnect needs. The program knows which jobs it
 * waits for. The queue knows which (producer id, number) it has accepted, because that is part of
 * the job's record. So whether the connection broke or the sidecar was killed, the program opens a
 * new stream, watches its open jobs and repeats its pending adds. A repeat gets the job id of the
 * first add.
 *
 * If the program dies, its jobs continue, and its adds that wait for capacity are withdrawn.
 *
 * Source of the numbering: D. Ongaro, "Consensus: Bridging Theory and Practice", 2014, §6.3.
 */
import {
  type Add,
  type Call,
  type OpenProducer,
  type ProduceCommand,
  type ProduceEvent,
} from "../../../../proto/gen/spillway/app/v1/work_pb.ts";
import type { Timers } from "../../../../runtime/index.ts";
import { validateKey } from "../../../../runtime/pure/job-key.ts";
import { CommandWindow } from "../../../http/grpc/command-window.ts";
import {
  type OpenStreamHandler,
  openingHandler,
  refusalMessage,
  unexpectedCommand,
} from "../../../http/grpc/opening-handler.ts";
import type { ServerStream, StreamHandler } from "../../../http/grpc/stream.ts";
import { apiLimits } from "../../../http/limits.ts";
import { type Refusal, refusal, type Result } from "../../../refusals/refusal.ts";
import type { JobInfo, LocalCaller, WorkService } from "../../service/work-service.ts";
import { optionsOfAdd } from "../../queue/job-validation.ts";
import { resultOf } from "../../service/job-pages.ts";
import { smallResultBytes } from "../../host/worker-backpressure.ts";
import { OpenJobs } from "./open-jobs.ts";
import { outcomeBytes, outcomeOf, ProducerCalls } from "./producer-calls.ts";
import { ProgramContract } from "./program-contract.ts";

export interface ProduceContext {
  readonly work: WorkService;
  readonly timers: Timers;
}

const maxProducerIdLength = 64;

/** Creates the handler of a `Produce` stream. */
export function produceHandler(
  stream: ServerStream<ProduceEvent>,
  context: ProduceContext,
): StreamHandler<ProduceCommand, ProduceEvent> {
  return openingHandler(stream, ({ kind }: ProduceCommand) => {
    if (kind.case !== "open") return { ok: false, refusal: unexpectedCommand };
    return new Producer(stream, context, kind.value).open();
  });
}

class Producer implements OpenStreamHandler<ProduceCommand, ProduceEvent> {
  readonly #stream: ServerStream<ProduceEvent>;
  readonly #context: ProduceContext;
  readonly #open: OpenProducer;
  readonly #contract: ProgramContract;
  readonly #openJobs: OpenJobs;
  readonly #calls: ProducerCalls;
  /** Aborting these withdraws the adds that may be waiting for capacity. */
  readonly #waiting = new Set<AbortController>();
  /** The queued events with large results. */
  readonly #unread = new Map<ProduceEvent, JobInfo>();
  readonly #window = new CommandWindow();
  #pendingCalls = 0;
  #isHalfClosed = false;
  #isClosed = false;

  constructor(stream: ServerStream<ProduceEvent>, context: ProduceContext, open: OpenProducer) {
    this.#stream = stream;
    this.#context = context;
    this.#open = open;
    this.#contract = new ProgramContract(context.work, "demand", open.demand, open.contract);
    this.#calls = new ProducerCalls(context.work, open.demand, this.#contract);
    this.#openJobs = new OpenJobs({
      ...context,
      stream,
      onOutcome: (number, id, found) => this.#sendOutcome(number, id, found),
    });
  }

  open(): Result<this> {
    const { demand, producerId } = this.#open;
    const fault =
      producerId.length > maxProducerIdLength
        ? `producer_id has ${producerId.length} characters. Use at most ${maxProducerIdLength}.`
        : validateKey("producer_id", producerId || undefined);
    if (fault !== undefined) return refusal("INVALID_ARGUMENT", fault);
    const contract = this.#contract.current();
    if (!contract.ok) return contract;
    const refused = this.#openJobs.subscribe(demand);
    if (refused !== undefined) return { ok: false, refusal: refused };
    this.#send({
      case: "opened",
      value: { $typeName: "spillway.app.v1.ProducerOpened", ...this.#window.size },
    });
    return { ok: true, value: this };
  }

  onCommand({ kind }: ProduceCommand): Refusal | undefined {
    switch (kind.case) {
      case "add":
        return (
          this.#takeCredit(kind.value.number, kind.value.request.length) ?? this.#add(kind.value)
        );
      case "watch": {
        const { number, id } = kind.value;
        const tooLong = id.length > apiLimits.tokenLength ? invalidJobId : undefined;
        return tooLong ?? this.#takeCredit(number, 0) ?? this.#watch(number, id);
      }
      case "unwatch":
        this.#openJobs.remove(kind.value.number, kind.value.id);
        return undefined;
      case "cancel":
        // The job's outcome shows whether the cancel came in time.
        void this.#openJobs.cancel(kind.value);
        return undefined;
      case "call":
        return this.#call(kind.value);
      case "expect":
        this.#context.work.expect(this.#open.demand);
        return undefined;
      case "open":
      case undefined:
        return unexpectedCommand;
    }
  }

  onSent(events: readonly ProduceEvent[]): void {
    for (const event of events) {
      if (event.kind.case === "added" || event.kind.case === "refused")
        this.#window.releaseCommand();
      else if (event.kind.case === "called") this.#pendingCalls -= 1;
      else if (this.#unread.size > 0) this.#markRead(event);
    }
    this.#openJobs.resume();
    this.#endIfDone();
  }

  onHalfClose(): void {
    this.#isHalfClosed = true;
    this.#endIfDone();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#openJobs.close();
    this.#calls.close();
    // Newest first. Otherwise a small add could overtake a large one that was just withdrawn.
    for (const waiting of [...this.#waiting].reverse()) waiting.abort();
    for (const event of this.#unread.keys()) this.#markRead(event);
  }

  #takeCredit(number: bigint, sizeBytes: number): Refusal | undefined {
    if (number < 1n || number > maxNumber) {
      const detail = `number is ${number}. Count adds from 1, up to ${maxNumber}.`;
      return { code: "INVALID_ARGUMENT", detail };
    }
    return this.#window.take(sizeBytes);
  }

  #add(add: Add): undefined {
    const { work } = this.#context;
    const { number, repeat, withoutOutcome } = add;
    const waiter = withoutOutcome ? undefined : { number };
    const sizeBytes = add.request.length;
    const contract = this.#contract.current();
    const request = contract.ok ? this.#contract.accept(contract.value, add.request) : contract;
    // A signal for each add is too expensive for queues that never make one wait.
    const waiting =
      repeat || work.addsMayWait(this.#open.demand) ? new AbortController() : undefined;
    if (waiting !== undefined) this.#waiting.add(waiting);
    const caller = { origin: this.#originOf(add), withoutOutcome, waiter, signal: waiting?.signal };
    const added = request.ok
      ? work.add(this.#open.demand, request.value, optionsOfAdd(add), caller)
      : Promise.resolve(request);
    void added.then((result) => {
      if (waiting !== undefined) this.#waiting.delete(waiting);
      this.#window.releaseBytes(sizeBytes);
      if (this.#isClosed) {
        if (result.ok && waiter) work.unwatch(result.value.id, waiter);
      } else if (result.ok) {
        const { id, state } = result.value;
        this.#sendAdded(number, id);
        if (waiter) this.#openJobs.add(waiter, id, repeat || !openStates.has(state));
      } else {
        this.#send({
          case: "refused",
          value: {
            $typeName: "spillway.app.v1.AddRefused",
            number,
            refusal: refusalMessage(result.refusal),
          },
        });
      }
    });
    return undefined;
  }

  #originOf(add: Add): LocalCaller["origin"] {
    const { producerId } = this.#open;
    if (producerId === "") return undefined;
    return {
      producerId,
      number: Number(add.number),
      confirmedThrough: Number(add.confirmedThrough),
      isRepeat: add.repeat,
    };
  }

  #sendAdded(number: bigint, id: string): void {
    this.#send({ case: "added", value: { $typeName: "spillway.app.v1.Added", number, id } });
  }

  #watch(number: bigint, id: string): undefined {
    this.#sendAdded(number, id);
    const foreign = this.#calls.refuseForeign(id);
    if (foreign === undefined) this.#openJobs.add({ number }, id, true);
    else this.#sendOutcome(number, id, foreign);
    return undefined;
  }

  #call(call: Call): Refusal | undefined {
    this.#pendingCalls += 1;
    if (this.#pendingCalls > apiLimits.pendingCalls) return tooManyCalls;
    void this.#calls.respond(call.kind).then(({ kind, sizeBytes }) => {
      if (this.#isClosed) return;
      const value = { $typeName: "spillway.app.v1.Called", number: call.number, kind } as const;
      this.#send({ case: "called", value }, sizeBytes);
    });
    return undefined;
  }

  #sendOutcome(number: bigint, id: string, found: Result<JobInfo>): void {
    const job = found.ok ? found.value : undefined;
    const value = outcomeOf(number, id, found);
    const event = this.#send({ case: "outcome", value }, outcomeBytes(found));
    if (job === undefined || resultOf(job).length <= smallResultBytes) return;
    this.#unread.set(event, job);
    this.#context.work.countReader(job, 1);
  }

  #send(kind: ProduceEvent["kind"], sizeBytes = 0): ProduceEvent {
    // Avoids `create`, which takes as long as the encoding.
    const event: ProduceEvent = { $typeName: "spillway.app.v1.ProduceEvent", kind };
    this.#stream.send(event, sizeBytes);
    return event;
  }

  #markRead(event: ProduceEvent): void {
    const job = this.#unread.get(event);
    if (job !== undefined) this.#context.work.countReader(job, -1);
    this.#unread.delete(event);
  }

  #endIfDone(): void {
    const isIdle = this.#window.isEmpty && this.#openJobs.size + this.#pendingCalls === 0;
    if (this.#isHalfClosed && isIdle) this.#stream.end();
  }
}

const maxNumber = BigInt(Number.MAX_SAFE_INTEGER);

const openStates: ReadonlySet<string> = new Set(["ready", "delayed", "running"]);

const invalidJobId: Refusal = {
  code: "INVALID_ARGUMENT",
  detail: "The job id of a watch is too long. Send the job id of `added`.",
};

const tooManyCalls: Refusal = {
  code: "TOO_MANY_WAITERS",
  detail: `More than ${apiLimits.pendingCalls} calls are pending. Read their responses first.`,
};
