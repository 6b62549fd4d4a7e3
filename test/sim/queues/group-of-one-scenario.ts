/**
 * One run of the simulation of `Memory` and `Disk`. Each pod is a group of one. Its sidecar stops,
 * crashes or loses power, and starts again, and its disk fails or is full.
 */
import { create } from "@bufbuild/protobuf";
import { PodMessageSchema } from "../../../proto/gen/spillway/queues/v1/replication_pb.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { poolOptions, queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { SimDisk } from "../replication/sim-disk.ts";
import { type SimResult, violationOf } from "../result.ts";
import { Cluster, type Place } from "../work/cluster.ts";
import { requestOf } from "../work/job-behaviour.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { EveryJob } from "./every-job.ts";
import { KeyOrder } from "./key-order.ts";
import { Alone, DiskSpace, idleMs } from "./resource-checkers.ts";

/** Faults come for so long. */
const faultsMs = 30_000;
/** A sidecar starts again within this time. */
const maxDownMs = 3_000;
/** Every job must have ended by then. */
const endAtMs = 600_000;
/** A power cut loses the writes of this time at most. */
const syncDelayMs = 1_000;
/** A disk that works again has, within this time, all that was said while it failed. */
const catchUpMs = 6_000;

const quick = Array.from({ length: 20 }, () => "quick" as const);
const mixture = [...quick, "slow", "slow", "failing", "rejected", "hopeless", "released"] as const;
const probe = create(PodMessageSchema, { kind: { case: "probe", value: {} } });

type Facts = EveryJob["counts"] & Run["counts"];

/** What the pods of one run share. */
interface Run {
  readonly world: World;
  readonly random: SeededRandom;
  readonly cluster: Cluster;
  readonly jobs: EveryJob;
  readonly untilMs: number;
  readonly counts: { stops: number; crashes: number; powerCuts: number; diskFaults: number };
}

/** Runs one seed. Every fourth has `Memory`. */
export function runGroupOfOneSimulation(seed: number): SimResult<Facts> {
  const random = new SeededRandom(seed);
  const world = new World();
  const jobs = new EveryJob(world);
  const alone = new Alone();
  const cluster = new Cluster({
    world,
    random: random.fork(),
    log: { began: () => undefined, ended: () => undefined },
    watchers: [jobs, alone, new DiskSpace(), new KeyOrder()],
    turns: { gatherMs: random.pick([0, 3, 20]), asDriven: random.chance(0.5) },
    weather: { minDelayMs: 0.2, maxDelayMs: random.pick([2, 10, 60]), maxNoticeMs: 3_000 },
  });
  const untilMs = world.nowMs + faultsMs;
  const counts = { stops: 0, crashes: 0, powerCuts: 0, diskFaults: 0 };
  const run = { world, random: random.fork(), cluster, jobs, untilMs, counts };
  let violation: SimResult["violation"];
  try {
    cluster.produce(untilMs, random.pick([50, 100, 300]));
    const pod = new FaultyPod(run, seed % 4 === 0 ? "memory" : "disk");
    for (let index = random.integer(1, 3); index > 0; index--) {
      cluster.start(workerPlace(`worker-${String(index)}`, random));
    }
    world.run(untilMs, () => false);
    const missing = (): string | undefined => {
      if (!pod.isCalm) return "the pod never ends its drain";
      if (cluster.openCalls(0) > 0) return "a call gets no reply";
      const open = jobs.open();
      return open && `${open} never ends`;
    };
    while (world.nowMs < endAtMs && missing()) world.run(world.nowMs + 1_000, () => false);
    const problem = missing();
    if (problem !== undefined) throw new Violation("liveness", problem);
    world.run(world.nowMs + idleMs, () => false);
    alone.end(world.nowMs);
    jobs.end();
    // A last restart shows what the disk has.
    pod.end(0);
    world.run(world.nowMs + 2 * maxDownMs, () => false);
  } catch (error) {
    violation = violationOf(error, world);
  }
  return { seed, events: world.eventCount, facts: { ...counts, ...jobs.counts }, violation };
}

/** A producer with one or two Demands, which share their sequences, and its faults. */
class FaultyPod {
  readonly #run: Run;
  readonly #place: Place;
  readonly #disks: readonly SimDisk[];
  /** Long gaps between faults let a disk that has failed catch up. */
  readonly #maxGapMs: number;
  #state: "running" | "stopping" | "down" = "down";
  /** While the disk fails, the queue works without it, so what it says then is not safe. */
  #failure = { sinceMs: 0, untilMs: -Infinity };

  constructor(run: Run, durability: "memory" | "disk") {
    const { random } = run;
    const demands = ["thumbs", "previews"].slice(0, random.pick([1, 1, 2])).map((name) => {
      const disk = durability === "disk" ? new SimDisk(run, random.pick([1, 50])) : undefined;
      return { name, options: optionsOf(random, durability), disk };
    });
    this.#run = run;
    this.#maxGapMs = random.pick([4_000, 4_000, 12_000]);
    this.#place = { nodeId: "web", workers: [], spec: { demands, capability: undefined }, mixture };
    this.#disks = demands.flatMap(({ disk }) => disk ?? []);
    this.#start();
    this.#planFault();
  }

  /** Whether it runs, and its disk has caught up or never will. */
  get isCalm(): boolean {
    const { untilMs } = this.#failure;
    const isRecovering = untilMs < Infinity && this.#run.world.nowMs < untilMs + catchUpMs;
    return this.#state === "running" && !isRecovering;
  }

  /**
   * The sidecar ends, and starts again later.
   * @param lostMs the writes of this last time are lost.
   */
  end(lostMs: number): void {
    const { world, random, cluster, jobs } = this.#run;
    if (this.#state === "down") return;
    const { nodeId } = this.#place;
    const cutMs = lostMs === 0 ? Infinity : world.nowMs - lostMs;
    const { sinceMs, untilMs } = this.#failure;
    const isBehind = world.nowMs - lostMs < untilMs + catchUpMs;
    const safeUntilMs = isBehind ? Math.min(sinceMs, cutMs) : cutMs;
    if (lostMs > 0) world.note(() => `a power cut loses the last ${String(lostMs)} ms`);
    this.#state = "down";
    cluster.kill(nodeId);
    for (const disk of this.#disks) disk.loseSince(cutMs);
    jobs.ended(nodeId, this.#disks.length === 0 ? -Infinity : safeUntilMs);
    world.after(random.integer(20, random.pick([200, maxDownMs])), () => this.#start());
  }

  #start(): void {
    this.#state = "running";
    this.#run.cluster.start(this.#place);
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
    const { cluster, counts, random } = this.#run;
    const crash = (): void => {
      counts.crashes += 1;
      this.end(0);
    };
    const cutPower = (): void => {
      counts.powerCuts += 1;
      this.end(random.integer(1, syncDelayMs));
    };
    const disturb = (): void =>
      random.chance(0.5) ? cluster.breakSession() : cluster.crashWorker();
    const damage = (): void => this.#damageDisks();
    const others = [crash, crash, disturb, () => this.#stop(), () => this.#probe()];
    if (this.#disks.length === 0) return others;
    return [...others, cutPower, cutPower, damage, damage];
  }

  /** No grace period ends the drain, so the queues must get to its end. */
  #stop(): void {
    const { world, cluster, counts } = this.#run;
    if (this.#state !== "running") return;
    counts.stops += 1;
    this.#state = "stopping";
    cluster.stop(this.#place.nodeId, () => {
      world.after(0, () => this.end(0));
    });
    cluster.breakSession();
  }

  /** A pod on which the Demand is still `Replicated` sends a message. */
  #probe(): void {
    const from = { nodeId: "other", incarnation: 1 };
    for (const { demands } of this.#run.cluster.nodes()) {
      for (const { pump } of demands.values())
        pump.handle({ type: "podMessage", from, message: probe });
    }
  }

  #damageDisks(): void {
    const { world, random, counts } = this.#run;
    const { nowMs } = world;
    const isFull = random.chance(0.5);
    const isForGood = !isFull && nowMs > this.#run.untilMs - faultsMs / 3;
    const untilMs = isForGood ? Infinity : nowMs + random.integer(100, 4_000);
    counts.diskFaults += 1;
    world.note(() => `the disk ${isFull ? "is full" : "fails"} until ${untilMs.toFixed(0)} ms`);
    if (isFull) {
      for (const disk of this.#disks) disk.fullUntilMs = untilMs;
      return;
    }
    const last = this.#failure;
    const sinceMs = nowMs - syncDelayMs < last.untilMs + catchUpMs ? last.sinceMs : nowMs;
    this.#failure = { sinceMs, untilMs: Math.max(untilMs, last.untilMs) };
    for (const disk of this.#disks) disk.failsUntilMs = this.#failure.untilMs;
  }
}

/** Some queues are often full, and some drop an outcome almost at once. */
function optionsOf(random: SeededRandom, durability: "memory" | "disk"): DemandOptions {
  const schedule = { name: "report", cron: "", timeZone: "UTC", request: requestOf("quick", 1) };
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
      durability,
    },
    schedules: [schedule],
  });
}

/** A pod with one worker. */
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
