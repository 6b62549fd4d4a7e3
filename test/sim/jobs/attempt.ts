/**
 * A model of what a client does in one attempt (clients/typescript/work/steps/batch.ts). The real
 * one is asynchronous, and a simulation is not. This one is worse than it in two ways: its pages
 * differ from attempt to attempt, and it goes on after its lease has ended, as a frozen process
 * would.
 */
import { create } from "@bufbuild/protobuf";
import {
  type Batch,
  type BatchCall,
  BatchCallSchema,
} from "../../../proto/gen/spillway/app/v1/work_pb.ts";
import { ReleaseCause } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type {
  CapabilityReply,
  PulledJob,
  Settlement,
} from "../../../sidecar/work/worker/capability-events.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { JobWorker } from "../replication/dependencies.ts";
import { type Families, type Member, requestOf } from "./families.ts";

/** A stall outlasts this, so that the job is granted again meanwhile. */
export const maxRuntimeMs = 12_000;

const hourMs = 3_600_000;
const error = { code: "SIM", message: "it failed", retryable: true, details: "" };

/** The calls of a program to the queue of its children. */
export interface BatchCalls {
  /** It responds once, and with undefined if the queue is away. */
  batch(from: JobWorker, call: BatchCall, respond: (reply?: DemandReply) => void): void;
}

interface Checkpoint {
  /** The numbers of all saves that have led to this one. */
  readonly saves: number[];
  wakesAtMs?: number;
  pages?: number;
  movedAtMs?: number;
  hasResult?: boolean;
}

/** A step yields what it waits for, and gets the result of that. */
type Steps<Result> = Generator<(resume: (value?: unknown) => void) => void, Result>;

function* waitFor<T>(start: (resume: (value?: T) => void) => void): Steps<T | undefined> {
  return (yield start) as T | undefined;
}

export class Attempt {
  readonly #worker: JobWorker;
  readonly #job: PulledJob;
  readonly #member: Member;
  readonly #checkpoint: Checkpoint;
  readonly #families: Families;
  readonly #calls: BatchCalls;
  readonly #random: SeededRandom;
  #hasWorked = false;

  constructor(
    worker: JobWorker,
    job: PulledJob,
    { families, calls, random }: { families: Families; calls: BatchCalls; random: SeededRandom },
  ) {
    this.#worker = worker;
    this.#job = job;
    this.#families = families;
    this.#calls = calls;
    this.#random = random;
    this.#member = families.memberOf(job);
    const text = job.checkpoint && Buffer.from(job.checkpoint).toString();
    this.#checkpoint = text === undefined ? { saves: [] } : (JSON.parse(text) as Checkpoint);
  }

  run(): void {
    this.#note(() => `begins with ${JSON.stringify(this.#checkpoint)}`);
    this.#families.runBegan(this.#member, this.#job, this.#checkpoint.saves);
    const steps = this.#program();
    const resume = (value?: unknown): void =>
      this.#worker.run(() => {
        const step = steps.next(value);
        if (step.done === true) this.#settle(step.value);
        else step.value(resume);
      });
    resume();
  }

  *#program(): Steps<Settlement> {
    const member = this.#member;
    const random = this.#random;
    const { fate } = member;
    if (fate === "late") return this.#sleep(hourMs);
    if (fate.endsWith("parent")) {
      const interruption = (yield* this.#nap()) ?? (yield* this.#batch());
      if (interruption !== undefined) return interruption;
      member.hasReported = true;
    }
    yield* this.#pass(random.integer(10, 600));
    if (fate === "flaky" && random.chance(0.6)) {
      return (yield* this.#save()) ?? { kind: "fail", error };
    }
    if (fate.startsWith("fragile") && member.hasDied !== true) return { kind: "reject", error };
    return { kind: "complete", result: requestOf(member) };
  }

  /** These steps return a settlement if the attempt is over. */
  *#nap(): Steps<Settlement | undefined> {
    const { nowMs } = this.#worker.world;
    const isNew = this.#checkpoint.wakesAtMs === undefined;
    const wakesAtMs = (this.#checkpoint.wakesAtMs ??= nowMs + this.#random.pick([0, 0, 2_000]));
    const interruption = isNew ? yield* this.#save() : undefined;
    return interruption ?? (wakesAtMs > nowMs ? this.#sleep(wakesAtMs - nowMs) : undefined);
  }

  *#batch(): Steps<Settlement | undefined> {
    const checkpoint = this.#checkpoint;
    const parent = this.#member;
    if (checkpoint.hasResult === true) return undefined;
    const { batch: own = "0", id: jobId, generation = 0 } = this.#job;
    parent.batchId = `${Number(own[0]) + 1}.${jobId}.${generation}.children`;
    const id = parent.batchId;
    let size = this.#random.integer(1, 4);
    let page = undefined as ReturnType<typeof pageOf> | undefined;
    for (let last: Batch | undefined; ; page = last && pageOf(parent, last, size)) {
      const reply = yield* this.#call(create(BatchCallSchema, { id, page }));
      if (reply?.kind === "refused" && reply.refusal.code === "PAYLOAD_TOO_LARGE" && size > 1) {
        size >>= 1;
        continue;
      }
      if (reply?.kind !== "batch") return this.#refused(reply);
      last = reply.batch;
      const isLost = last.pages < (checkpoint.pages ?? 0);
      if (isLost) return yield* this.#lost();
      const hasEnded = last.isSealed && last.open === 0;
      if (hasEnded) this.#families.batchEnded(parent, last);
      if (hasEnded || last.fence !== undefined || last.pages !== checkpoint.pages) {
        const movedAtMs = this.#worker.world.nowMs;
        Object.assign(checkpoint, { pages: last.pages, movedAtMs, hasResult: hasEnded });
        const interruption = yield* this.#save();
        if (interruption !== undefined) return interruption;
      }
      if (last.isPinned === true && last.pages > 0) {
        this.#calls.batch(this.#worker, create(BatchCallSchema, { id, unpins: true }), () => {});
      }
      if (!last.isSealed) continue;
      if (!hasEnded) return this.#sleep();
      this.#calls.batch(this.#worker, create(BatchCallSchema, { id, isSaved: true }), () => {});
      this.#worker.world.after(this.#random.integer(0, 15_000), () => this.#repeatFirstPage());
      return undefined;
    }
  }

  /** Only a former attempt may find its record evicted, and it cannot save. */
  *#lost(): Steps<Settlement> {
    const interruption = yield* this.#save();
    const what = "finds fewer pages than it has saved";
    this.#families.expect(interruption !== undefined, "batch-lost", this.#member, what);
    return interruption ?? { kind: "reject", error };
  }

  /** Few stalls outlast a whole batch, so this plays an attempt that thaws after its end. */
  #repeatFirstPage(): void {
    const { firstPage } = this.#member;
    if (firstPage === undefined || !this.#worker.isAlive) return;
    this.#calls.batch(this.#worker, firstPage, (reply) => {
      if (reply?.kind === "batch" && !reply.batch.isKnown) this.#families.counts.fencedPages += 1;
    });
  }

  *#call(call: BatchCall): Steps<DemandReply | undefined> {
    if (call.page?.number === 0) this.#member.firstPage ??= call;
    if (call.page !== undefined) yield* this.#mayStall();
    const reply = yield* waitFor<DemandReply>((resume) => {
      this.#calls.batch(this.#worker, call, resume);
    });
    this.#note(() => `sends the page ${call.page?.number}, and gets ${JSON.stringify(reply)}`);
    return reply;
  }

  #refused(reply: DemandReply | undefined): Settlement {
    const code = reply?.kind === "refused" ? reply.refusal.code : "QUEUE_AWAY";
    const isTransient = ["QUEUE_FULL", "QUEUE_AWAY", "STORAGE_FULL", "DRAINING", "UNKNOWN_DEMAND"];
    this.#families.expect(isTransient.includes(code), "refusal", this.#member, `got ${code}`);
    if (code === "QUEUE_FULL") this.#families.counts.fullPages += 1;
    return this.#sleep();
  }

  *#save(): Steps<Settlement | undefined> {
    yield* this.#mayStall();
    const number = ++this.#families.counts.saves;
    this.#checkpoint.saves.push(number);
    this.#hasWorked = true;
    const checkpoint = Buffer.from(JSON.stringify(this.#checkpoint));
    const reply = yield* waitFor<CapabilityReply>((resume) => {
      this.#worker.act(this.#job.lease, { kind: "save", checkpoint }, resume);
    });
    this.#note(() => `makes the save ${number}, which is ${reply?.kind}`);
    if (reply?.kind !== "settled") return { kind: "release", reason: "its save was refused" };
    this.#member.lastSave = number;
    return undefined;
  }

  *#mayStall(): Steps<void> {
    if (!this.#random.chance(0.015)) return;
    this.#families.counts.stalls += 1;
    yield* this.#pass(maxRuntimeMs + this.#random.integer(-1_000, 6_000));
  }

  #pass(ms: number): Steps<unknown> {
    return waitFor((resume) => this.#worker.world.after(ms, resume));
  }

  /** A real parent looks more often, which would only take time here. */
  #sleep(ms?: number): Settlement {
    const { nowMs } = this.#worker.world;
    const lookMs = Math.min(5_000, 500 + (nowMs - (this.#checkpoint.movedAtMs ?? nowMs)) / 3);
    const cause = this.#hasWorked ? ReleaseCause.SLEEP : ReleaseCause.LOOK;
    return { kind: "release", reason: "", delayMs: ms ?? lookMs, cause };
  }

  #settle(settlement: Settlement): void {
    const member = this.#member;
    const { kind } = settlement;
    this.#note(() => `settles with ${kind}`);
    if (kind === "complete") member.possibleEnds.add("done");
    if (kind === "reject") member.possibleEnds.add("dead");
    this.#worker.act(this.#job.lease, settlement, (reply) => {
      if (kind === "reject" && reply.kind === "settled") member.hasDied = true;
    });
  }

  #note(what: () => string): void {
    const { fate, number } = this.#member;
    this.#worker.world.note(() => `${fate} ${number} at ${this.#worker.id} ${what()}`);
  }
}

/** The page that follows the cursor of the record. */
function pageOf({ children }: Member, { pages, cursor = "0", fence }: Batch, size: number) {
  const end = Number(cursor) + size;
  const jobs = children.slice(Number(cursor), end).map((child) => ({
    request: requestOf(child),
    options: {
      kind: child.fate,
      ...(child.fate === "doomed" && { delayMs: hourMs }),
      ...(child.fate === "late" && { deadlineMs: 3_000 }),
    },
  }));
  return { number: pages, fence, jobs, next: end < children.length ? String(end) : undefined };
}
