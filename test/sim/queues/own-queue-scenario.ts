/**
 * One run of the simulation of own queues. Their node stops or crashes, and starts again with empty
 * queues, while its workers still hold leases of the earlier ones.
 */
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { poolOptions, queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { type SimResult, violationOf } from "../result.ts";
import { Cluster, type Place } from "../work/cluster.ts";
import { requestOf } from "../work/job-behaviour.ts";
import { OneOutcome } from "../work/job-checkers.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { Drained, idleMs, KeyOrder, OneId, OwnResult, Sleep } from "./own-queue-checkers.ts";

/** Faults come for so long. */
const faultsMs = 30_000;
/** A node starts again within this time. */
const maxDownMs = 3_000;
/** Every job must have ended by then. */
const endAtMs = 600_000;

const quick = Array.from({ length: 20 }, () => "quick" as const);
const mixture = [...quick, "slow", "slow", "failing", "rejected", "hopeless", "released"] as const;

/** What the nodes of one run share. */
interface Run {
  readonly world: World;
  readonly random: SeededRandom;
  readonly cluster: Cluster;
  readonly untilMs: number;
  readonly counts: { runs: number; stops: number; crashes: number };
}

/** Runs one seed. */
export function runOwnQueueSimulation(seed: number): SimResult<Run["counts"]> {
  const random = new SeededRandom(seed);
  const world = new World();
  const counts = { runs: 0, stops: 0, crashes: 0 };
  const outcomes = new OneOutcome();
  const sleep = new Sleep();
  const cluster = new Cluster({
    world,
    random: random.fork(),
    log: { began: () => (counts.runs += 1), ended: () => undefined },
    watchers: [
      outcomes,
      new Drained(outcomes),
      new OwnResult(),
      new OneId(),
      new KeyOrder(),
      sleep,
    ],
    turns: { gatherMs: random.pick([0, 3, 20]), asDriven: random.chance(0.5) },
    weather: { minDelayMs: 0.2, maxDelayMs: random.pick([2, 10, 60]), maxNoticeMs: 3_000 },
  });
  const untilMs = world.nowMs + faultsMs;
  let violation: SimResult["violation"];
  try {
    cluster.produce(untilMs, random.pick([50, 100, 300]));
    const producer = new FaultyProducer({ world, random: random.fork(), cluster, untilMs, counts });
    for (let index = random.integer(1, 3); index > 0; index--) {
      cluster.start(workerPlace(`worker-${String(index)}`, random));
    }
    world.run(untilMs, () => false);
    const missing = (): string | undefined => {
      if (!producer.isRunning) return "the node never ends its drain";
      if (cluster.openCalls(0) > 0) return "a call gets no reply";
      const [open] = outcomes.openJobs();
      return open && `job ${open.sequence} of ${open.demand.id} never ends`;
    };
    while (world.nowMs < endAtMs && missing()) world.run(world.nowMs + 1_000, () => false);
    const problem = missing();
    if (problem !== undefined) throw new Violation("liveness", problem);
    world.run(world.nowMs + idleMs, () => false);
    sleep.end(world.nowMs);
  } catch (error) {
    violation = violationOf(error, world);
  }
  return { seed, events: world.eventCount, facts: counts, violation };
}

/** A producer with one or two Demands, which share their sequences, and its faults. */
class FaultyProducer {
  readonly #run: Run;
  readonly #place: Place;
  /** Long gaps between faults let a drain end. */
  readonly #maxGapMs: number;
  #state: "running" | "stopping" | "down" = "down";

  constructor(run: Run) {
    const { random } = run;
    const names = ["thumbs", "previews"].slice(0, random.pick([1, 1, 2]));
    const demands = names.map((name) => ({ name, options: optionsOf(random) }));
    this.#run = run;
    this.#maxGapMs = random.pick([4_000, 4_000, 12_000]);
    this.#place = { nodeId: "web", workers: [], spec: { demands, capability: undefined }, mixture };
    this.#start();
    this.#planFault();
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  #start(): void {
    this.#state = "running";
    this.#run.cluster.start(this.#place);
  }

  /** The node ends, and starts again later. */
  #end(): void {
    const { world, random, cluster } = this.#run;
    if (this.#state === "down") return;
    this.#state = "down";
    cluster.kill(this.#place.nodeId);
    world.after(random.integer(20, random.pick([200, maxDownMs])), () => this.#start());
  }

  #planFault(): void {
    const { world, random, untilMs } = this.#run;
    world.after(random.integer(1, random.pick([300, this.#maxGapMs])), () => {
      if (world.nowMs >= untilMs) return;
      if (this.#state !== "down") random.pick(this.#faults())();
      this.#planFault();
    });
  }

  #faults(): (() => void)[] {
    const { cluster, counts } = this.#run;
    const crash = (): void => {
      counts.crashes += 1;
      this.#end();
    };
    return [
      crash,
      () => this.#stop(),
      () => cluster.breakConnection(),
      () => cluster.crashWorker(),
    ];
  }

  /** No grace period ends the drain, so the queues must get to its end. */
  #stop(): void {
    const { world, cluster, counts } = this.#run;
    if (this.#state !== "running") return;
    counts.stops += 1;
    this.#state = "stopping";
    cluster.stop(this.#place.nodeId, () => {
      world.after(0, () => this.#end());
    });
    cluster.breakConnection();
  }
}

/** Some queues are often full, and some drop an outcome almost at once. */
function optionsOf(random: SeededRandom): DemandOptions {
  const schedule = {
    name: "report",
    cron: "4000",
    timeZone: "UTC",
    request: requestOf("quick", 1),
  };
  return queueOptions({
    desiredProviders: 3,
    maxProviders: 3,
    lease: { durationMs: 5_000, maxRuntimeMs: 60_000 },
    retry: { maxAttempts: 4, backoff: { initialMs: 50, maxMs: 500 } },
    retention: {
      maxJobs: random.pick([3, 1_000]),
      keys: { maxJobs: 100, maxAgeMs: 2 * endAtMs },
    },
    queue: {
      maxJobs: random.pick([20, 200]),
      overflow: random.pick(["refuse", "wait"]),
      maxWaiters: 10,
    },
    schedules: [schedule],
  });
}

/** A node with one worker. */
export function workerPlace(nodeId: string, random: SeededRandom): Place {
  const concurrency = random.integer(2, 6);
  const options = poolOptions({ concurrency, maxDemands: 20, settlementTimeoutMs: 10_000 });
  const habits = { presence: true, maxPull: 4, waitMs: 1_000, parallel: concurrency };
  return {
    nodeId,
    workers: [habits],
    spec: { demands: [], capability: { name: "resize", options } },
  };
}
