/**
 * One run of the simulation of jobs: parents save, sleep and add nested batches for 40 s, while an
 * administrator cancels, redrives, discards and pauses. The pods and their faults are those of the
 * simulations `queues` and `postgres`. Parents and children share one queue, so they compete for
 * its capacity and its slots.
 */
import { chargeOf } from "../../../sidecar/work/core/memory-charge.ts";
import { queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { Promises } from "../replication/checkers.ts";
import type { Dependencies, JobWorker } from "../replication/dependencies.ts";
import { CutNetwork } from "../replication/partitioned-network.ts";
import { SimDemand } from "../replication/sim-demand.ts";
import { type SimResult, violationOf } from "../result.ts";
import { PostgresRun } from "../postgres/scenario.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { Attempt, maxRuntimeMs } from "./attempt.ts";
import { Families } from "./families.ts";
import { type JobsQueue, ReplicatedQueue, PostgresQueue } from "./queues.ts";

const busyUntilMs = 40_000;
const endAtMs = 600_000;

/** The parts of a run that every sort of queue has. */
type Shared = Pick<Dependencies, "world" | "promises" | "options" | "program">;

export function runJobsSimulation(seed: number): SimResult<JobsRun["counts"]> {
  const run = new JobsRun(seed);
  let violation: SimResult["violation"];
  try {
    run.toEnd();
  } catch (error) {
    violation = violationOf(error, run.world);
  }
  return { seed, events: run.world.eventCount, facts: run.counts, violation };
}

class JobsRun {
  readonly world = new World();
  readonly #random: SeededRandom;
  readonly #families: Families;
  readonly #queue: JobsQueue;
  readonly #workers: JobWorker[] = [];
  /** A pause may arrive late, so the administrator goes on resuming. */
  #mayBePaused = false;

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    const options = queueOptions({
      retry: { maxAttempts: 1_000, backoff: { maxMs: 1_000 } },
      lease: { maxRuntimeMs },
      // A schedule of the manifest takes the room of two jobs.
      queue: { maxJobs: random.pick([3, 5, 16, 1_000]) },
      // A saved record ends with its last outcome, or by its age.
      retention: random.chance(0.5)
        ? { maxJobs: 3, keys: { maxJobs: 1_000, maxAgeMs: endAtMs } }
        : { ...(seed % 3 === 1 && { maxAgeMs: 1_000 }) },
      ...(random.chance(0.25) && { maxRunning: { demand: 1 } }),
      ...(random.chance(0.25) && { rateLimit: { demand: { perSecond: 3, burst: 2 } } }),
    });
    const promises = new Promises(this.world, options);
    const families = new Families(random.fork(), promises);
    const program: Shared["program"] = {
      workers: this.#workers,
      run: (worker, job) =>
        new Attempt(worker, job, { families, calls: this.#queue, random }).run(),
    };
    const shared = { world: this.world, promises, options, program };
    this.#random = random;
    this.#families = families;
    this.#queue =
      seed % 3 === 0
        ? new PostgresQueue(new PostgresRun(seed, shared))
        : replicated(seed, random, shared);
    // The first fault comes after 10 s.
    this.world.after(7_000, () => this.#addParents());
    this.world.after(9_000, () => this.#administer());
  }

  get counts() {
    return { ...this.#families.counts, faults: this.#queue.counts.faults };
  }

  toEnd(): void {
    const { world } = this;
    world.run(busyUntilMs, () => false);
    while (world.nowMs < endAtMs && this.#families.waiting)
      world.run(world.nowMs + 1_000, () => false);
    const { waiting } = this.#families;
    if (waiting) throw new Violation("never-stuck", `parent ${waiting.number} has not gone on`);
  }

  #addParents(): void {
    if (this.world.nowMs >= busyUntilMs - 5_000) return;
    for (let count = this.#random.pick([1, 1, 2]); count > 0; count--)
      this.#queue.add(this.#families.newRoot());
    this.world.after(this.#random.integer(1, 24_000), () => this.#addParents());
  }

  #administer(): void {
    const random = this.#random;
    const queue = this.#queue;
    this.world.after(random.integer(1, 4_000), () => this.#administer());
    const workers = this.#workers.filter(({ isAlive }) => isAlive);
    if (workers.length === 0) return;
    const from = random.pick(workers);
    const isBusy = this.world.nowMs < busyUntilMs;
    const pauses = isBusy && random.chance(0.04);
    this.#mayBePaused ||= pauses;
    if (this.#mayBePaused) queue.setPaused(from, pauses);
    if (random.chance(0.7)) queue.bulk(from, { action: "cancel", filter: { kind: "doomed" } });
    else {
      const action = random.pick(["redrive", "redrive", "discard"] as const);
      queue.bulk(from, { action, filter: { kind: random.pick(["fragile", "fragile-parent"]) } });
    }
    const parents = this.#families.members.filter((it) => it.batchId && !it.hasReported);
    // A later cancellation would free a parent that is stuck.
    if (!isBusy || parents.length === 0 || !random.chance(0.06)) return;
    const parent = random.pick(parents);
    this.world.note(() => `the batch of ${parent.number} is cancelled`);
    parent.mayBeCancelled = true;
    for (const { possibleEnds } of parent.children) possibleEnds.add("cancelled");
    queue.bulk(from, { action: "cancel", filter: { batch: parent.batchId } });
  }
}

/** A quarter of these runs has standbys. */
function replicated(seed: number, random: SeededRandom, shared: Shared): JobsQueue {
  const dependencies: Dependencies = {
    ...shared,
    random,
    network: new CutNetwork(shared.world, random.fork(), random.pick([2, 20, 100])),
    gatherMs: random.pick([0, 2, 20]),
    requestBytes: 2,
    isEncoded: seed % 32 === 1,
    watchesLate: false,
    // In so full a pod, every expendable record is evicted at once.
    others: seed % 5 === 3 ? undefined : chargeOf(9e8, 0),
    isCrowded: seed % 7 === 5,
    slice: seed % 5 < 2 ? { records: 8, ms: 1 } : { records: undefined, ms: 0 },
    standbys: seed % 4 === 2 ? "on" : "none",
    recordMs: 0,
  };
  const weather = random.pick(["one", "many", "many"] as const);
  return new ReplicatedQueue(dependencies, new SimDemand(dependencies, weather, busyUntilMs));
}
