/** A worker's pod: a `CapabilityPool`, and a program that stops when its lease has ended. */
import type { Lease, ToDemand, ToWorker } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { Term } from "../../../sidecar/terms/queue-term.ts";
import type {
  CapabilityEffect,
  CapabilityInput,
  CapabilityReply,
  Settlement,
  PulledJob,
} from "../../../sidecar/work/worker/capability-events.ts";
import { CapabilityPool } from "../../../sidecar/work/worker/capability-pool.ts";
import { poolOptions } from "../../support/engine-options.ts";
import { SimSidecar } from "../sim-sidecar.ts";
import { Violation } from "../work/observed.ts";
import { contract, demandName, type Dependencies } from "./dependencies.ts";
import { Ticker } from "./ticker.ts";
import { isRun } from "../schedule-load.ts";

const usualOptions = poolOptions({ concurrency: 3 });
/** It outlasts a failover. */
const pauseMs = 15_000;
const error = { code: "SIM", message: "it failed", retryable: true, details: "" };

const nameOf = (lease?: Lease): string => `${lease?.sequence}.${lease?.delivery}`;
const numberOf = (request: Uint8Array): number => ((request[0] ?? 0) << 8) + (request[1] ?? 0);

export class SimWorker extends SimSidecar {
  override readonly pool: Ticker<CapabilityInput, CapabilityEffect>;
  /** The last primary that was announced to it. */
  primaryId: string | undefined;
  readonly #dependencies: Dependencies;
  readonly #slots: number;
  /** Without a presence the program sends heartbeats. */
  readonly #presence: { readonly presence?: string };
  readonly #replies = new Map<number, (reply: CapabilityReply) => void>();
  /** The leases that it has started or given back. */
  readonly #seen = new Set<string>();
  readonly #running = new Set<string>();
  readonly #costs = new Map<string, number>();
  #term = 0;
  #lastCall = 0;
  #isDraining = false;

  constructor(id: string, dependencies: Dependencies) {
    super({ nodeId: id, incarnation: 1 }, dependencies);
    this.#dependencies = dependencies;
    const options = dependencies.workerOptions ?? usualOptions;
    this.#slots = options.concurrency;
    const pool = new CapabilityPool(
      { name: "mailer", contract, options },
      { self: this.self, random: dependencies.random.fork() },
    );
    this.pool = new Ticker(pool, this, dependencies.gatherMs, (effects) => {
      for (const effect of effects) this.#perform(effect);
    });
    this.#presence = dependencies.random.chance(0.7) ? { presence: id } : {};
    this.pool.handle({ type: "presenceOpened", presence: id });
    this.#pull();
    dependencies.program?.workers.push(this);
  }

  /** The pod has begun to stop. */
  drain(): void {
    this.#isDraining = true;
    this.pool.handle({ type: "drain" });
  }

  /** The pod has ended, and its program with it. */
  end(): void {
    this.isAlive = false;
    for (const lease of this.#running) this.#dependencies.promises.runAbandoned(lease);
    this.#running.clear();
  }

  /** The primary of a term is announced. */
  learn(term: Term): void {
    const { primary } = term;
    this.primaryId = primary.nodeId;
    this.#term = term.number;
    const candidate = { ...primary, demand: demandName, desired: 10, max: 10, connected: 0, term };
    this.pool.handle({ type: "candidates", candidates: [candidate] });
  }

  protected override onReceivedFromQueue({ kind }: ToWorker, sentAtMs: number): void {
    const { costs } = this.#dependencies.promises;
    for (const job of kind.case === "deliver" ? kind.value.jobs : []) {
      const isPlain = job.kind === undefined || job.kind === "odd";
      const { cost = 1 } = isPlain && !isRun(job) ? costs.optionsOf(numberOf(job.request)) : {};
      this.#costs.set(nameOf(job.lease), cost);
      costs.granted(job.id, { sentAtMs, cost, term: this.#term });
    }
  }

  #perform(effect: CapabilityEffect): void {
    this.carryForPool(effect);
    if (effect.type === "send") this.#countReturn(effect.message);
    if (effect.type === "reply") {
      this.#replies.get(effect.call)?.(effect.reply);
      this.#replies.delete(effect.call);
    } else if (effect.type === "leaseEnded" && this.#running.delete(effect.lease)) {
      this.world.note(() => `${this.id} loses a lease: ${effect.detail}`);
      this.#dependencies.promises.runEnded(effect.lease, "interrupted");
      this.act(effect.lease, { kind: "release", reason: "it was told to stop" });
    }
  }

  #countReturn({ kind }: ToDemand): void {
    if (kind.case === "started") for (const it of kind.value.leases) this.#seen.add(nameOf(it));
    if (kind.case !== "release" || this.#seen.has(nameOf(kind.value.lease))) return;
    this.#seen.add(nameOf(kind.value.lease));
    this.#dependencies.promises.costs.returnedUnstarted(
      this.world.nowMs,
      this.#costs.get(nameOf(kind.value.lease)) ?? 1,
    );
  }

  #pull(): void {
    const call = ++this.#lastCall;
    this.#replies.set(call, (reply) => {
      if (reply.kind === "pulled") for (const job of reply.jobs) this.#work(job);
      if (!this.#isDraining) this.#pull();
    });
    this.pool.handle({
      type: "pull",
      call,
      max: this.#slots,
      waitMs: 60_000,
      ...this.#presence,
    });
  }

  #work(pulled: PulledJob): void {
    const { program, promises, random, world, hasShortJobs } = this.#dependencies;
    if (program !== undefined && pulled.kind !== undefined) {
      program.run(this, pulled);
      return;
    }
    const { lease, request } = pulled;
    const number = numberOf(request);
    const isScheduled = isRun(pulled);
    if (!isScheduled && request.length !== this.#dependencies.requestBytes) {
      throw new Violation("request", `${this.id} got a request of ${String(request.length)} bytes`);
    }
    const job = isScheduled ? promises.jobOfRun(pulled) : promises.jobs[number];
    if (job === undefined) throw new Error("a worker got a request that nobody added");
    world.note(() => `${this.id} runs job ${String(job.number)}`);
    promises.runBegan(job, pulled);
    this.#running.add(lease);
    if (this.#running.size > this.#slots) {
      throw new Violation("slots", `${this.id} has more jobs than slots`);
    }
    const beatMs = this.#dependencies.options.lease.durationMs > 1_000 ? 4_000 : 300;
    const beat = (): void => {
      if (!this.#running.has(lease)) return;
      this.act(lease, { kind: "heartbeat" });
      world.after(beatMs, beat);
    };
    if (this.#presence.presence === undefined) world.after(beatMs, beat);
    const isLong = !isScheduled && random.chance(0.04);
    const [minMs, maxMs] = isLong ? [10_000, 40_000] : hasShortJobs ? [1, 3] : [50, 600];
    world.after(random.integer(minMs, maxMs), () => {
      if (!this.#running.delete(lease)) return;
      const kind = !isScheduled && random.chance(0.1) ? "fail" : "complete";
      const { hasCosts } = promises.costs;
      const pauseDemandMs = hasCosts && kind === "fail" && number % 4 === 0 ? pauseMs : undefined;
      const how = pauseDemandMs ? "pause" : kind;
      promises.runEnded(lease, how);
      const cost = hasCosts && number % 9 === 0 ? 3.5 : undefined;
      const action =
        kind === "fail"
          ? ({ kind, error, cost, pauseDemandMs } as const)
          : ({ kind, cost, result: request.slice(0, 2) } as const);
      const untilMs = world.nowMs + pauseMs;
      this.act(lease, action, (reply) => {
        promises.settled(job, pulled, reply.kind === "settled" ? how : "refused");
        if (reply.kind === "settled" && pauseDemandMs) promises.paused(job, untilMs);
      });
    });
  }

  act(lease: string, action: Settlement, onReply?: (reply: CapabilityReply) => void): void {
    const call = ++this.#lastCall;
    if (onReply !== undefined) this.#replies.set(call, onReply);
    this.pool.handle({ type: "leaseAction", call, lease, action });
  }
}
