/**
 * One run of the simulation of a queue in PostgreSQL: a minute of transactions that commit out of
 * order, through rollouts and faults, and then quiet until every row has ended. The checkers are
 * those of a replicated queue. Every fifth seed has only rollouts, and no worker may lose a lease.
 * Every second seed also has adds with unique keys (keyed-load.ts). A program changes schedules.
 * Every sixth seed has a tenant that is erased and resumed (erasure-load.ts).
 * In three seeds of seven, the transactions send hints, at each pod in turn.
 */
import type { Term } from "../../../sidecar/terms/queue-term.ts";
import { levelOf, rowIdOf } from "../../../sidecar/work/window/index.ts";
import { queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { Promises } from "../replication/checkers.ts";
import { extremeOptions, missingAtExtremes } from "../replication/extremes.ts";
import { CutNetwork } from "../replication/partitioned-network.ts";
import { SimWorker } from "../replication/sim-worker.ts";
import { type SimResult, violationOf } from "../result.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { ErasureLoad } from "./erasure-load.ts";
import { KeyedLoad } from "./keyed-load.ts";
import { DatabaseModel } from "./database-model.ts";
import { databaseId, type PostgresDependencies, PostgresPod } from "./postgres-pod.ts";
import type { ScheduleStore } from "../schedule-load.ts";

const busyUntilMs = 60_000;
/** Some jobs take 40 s, and those of one ordering key run one after the other. */
const endAtMs = 1_800_000;
const hourMs = 3_600_000;

/** The application, which adds in SQL and awaits no outcome. */
const application = { id: "application", isAlive: false, hurtUntilMs: Infinity };

export function runPostgresSimulation(seed: number): SimResult<PostgresRun["counts"]> {
  return resultOf(seed, new PostgresRun(seed));
}

/** Runs one seed with settings from the ends of their ranges. */
export function runExtremePostgresSimulation(seed: number): SimResult<PostgresRun["counts"]> {
  return resultOf(seed, new PostgresRun(seed, undefined, extremeOptions(seed)));
}

function resultOf(seed: number, run: PostgresRun): SimResult<PostgresRun["counts"]> {
  let violation: SimResult["violation"];
  try {
    run.toEnd();
  } catch (error) {
    violation = violationOf(error, run.world);
  }
  return { seed, events: run.world.eventCount, facts: run.counts, violation };
}

export class PostgresRun {
  readonly world: World;
  readonly counts = { adds: 0, faults: 0, terms: 0, cancels: 0 };
  readonly dependencies: PostgresDependencies;
  readonly #pods: PostgresPod[] = [];
  readonly #workers: SimWorker[];
  readonly #keyed = new KeyedLoad(this);
  readonly #erasures = new ErasureLoad(this);
  /** Whether the primary loads each due schedule before its next time. */
  readonly #isSteady: boolean;
  readonly #sendsHints: boolean;
  #term: Term | undefined;

  /** @param jobs the parts of the simulation `jobs`, which adds its own jobs. */
  constructor(
    seed: number,
    jobs?: Pick<PostgresDependencies, "world" | "options" | "program">,
    extremes?: ReturnType<typeof extremeOptions>,
  ) {
    this.world = jobs?.world ?? new World();
    const { world } = this;
    const random = new SeededRandom(seed);
    const isCalm = seed % 5 === 0 && !jobs;
    const hasManyLanes = seed % 100 === 7 && !jobs;
    const erases = seed % 6 === 5 && !jobs && !extremes;
    const options =
      (jobs ?? extremes)?.options ??
      queueOptions({
        retry: { maxAttempts: 1_000, backoff: { maxMs: 3_000 } },
        // Such a window has room for a few jobs, so it sheds them all the time.
        ...(seed % 3 === 0 && { queue: { maxBytes: 1_024 } }),
        ...(random.chance(0.5) && { maxRunning: { demand: 4 } }),
        ...(random.chance(0.3) &&
          !hasManyLanes && { rateLimit: { demand: { perSecond: 2, burst: 3 } } }),
      });
    const hasCosts = seed % 11 === 6 && !jobs && !extremes && !hasManyLanes;
    this.#isSteady = isCalm && !extremes && !hasCosts && seed % 3 !== 0;
    this.#sendsHints = seed % 7 < 3;
    const promises = new Promises(world, options);
    promises.costs.hasCosts = hasCosts;
    promises.isExtreme = extremes !== undefined;
    promises.mayInterrupt = promises.mayCountLapses = !isCalm || promises.isExtreme;
    this.dependencies = {
      ...{ world, random, promises, options, ...extremes, database: new DatabaseModel(world) },
      network: new CutNetwork(world, random.fork(), random.pick([2, 20, 100])),
      gatherMs: random.pick([0, 2, 20]),
      ...{ requestBytes: 200, isEncoded: seed % 32 === 1, watchesLate: true, isCrowded: false },
      ...{ slice: { records: undefined, ms: 0 }, standbys: "none", recordMs: 0 },
      program: jobs?.program ?? (erases ? this.#erasures : this.#keyed),
      announce: (term) => this.#announce(term),
      minPageLeases: seed % 7 === 0 ? 2 : 1,
    };
    this.#workers = ["worker-1", "worker-2"].map((id) => new SimWorker(id, this.dependencies));
    for (const worker of this.#workers) this.dependencies.network.add(worker);
    for (let count = random.integer(isCalm ? 2 : 1, 3); count > 0; count--) this.#startPod();
    for (let lane = 0; hasManyLanes && lane < 600; lane++) this.#add(`tenant-${lane}`);
    if (!jobs)
      this.#repeat(random.pick([500, 2_000]), () => this.#add(random.pick(["", "", "x", "y"])));
    if (seed % 2 === 0 && !jobs && !extremes) this.#repeat(1_000, () => this.#keyed.add());
    if (erases) this.#repeat(1_000, () => this.#erasures.add());
    if (erases) this.#repeat(20_000, () => this.#erasures.erase());
    if (!jobs && !extremes) this.#changeSchedules(new SeededRandom(seed + 1_000_003));
    this.#repeat(15_000, () => (isCalm ? this.#replace() : this.#atPage(() => this.#hurt())));
  }

  toEnd(): void {
    const { world, promises, database } = this.dependencies;
    world.run(busyUntilMs, () => false);
    const stateOf = (id: string) => database.stateOf(rowIdOf(id) ?? 0);
    const unfinished = () =>
      promises.missing() ??
      promises.schedules.silence(busyUntilMs) ??
      (database.openRows > 0
        ? new Violation("stuck", `${database.openRows} rows are open`)
        : undefined);
    const missing = promises.isExtreme
      ? () => missingAtExtremes(this.dependencies, stateOf)
      : unfinished;
    // Schedules go on adding, so the database is empty only between their times.
    while (world.nowMs < endAtMs && missing()) world.run(world.nowMs + 1_300, () => false);
    promises.checkRate();
    const violation = missing();
    if (violation !== undefined) throw violation;
    this.#keyed.check();
    this.#erasures.check();
    // Nobody discards here, and only the sweep may delete an outcome, a dead job or a key.
    const [deleted] = database.deletedRowIds;
    if (deleted !== undefined) throw new Violation("dropped-early", `the row ${deleted} is gone`);
    if (this.#isSteady) promises.schedules.checkEveryTime(busyUntilMs);
  }

  get alive(): PostgresPod[] {
    return this.#pods.filter(({ isAlive }) => isAlive);
  }

  #repeat(maxGapMs: number, act: () => void): void {
    this.world.after(this.dependencies.random.integer(1, maxGapMs), () => {
      if (this.world.nowMs >= busyUntilMs) return;
      act();
      this.#repeat(maxGapMs, act);
    });
  }

  #startPod(): void {
    const self = { nodeId: `pod-${this.#pods.length}`, incarnation: 1 };
    const pod = new PostgresPod(self, this.dependencies);
    this.#pods.push(pod);
    this.dependencies.network.add(pod);
  }

  #announce(term: Term): void {
    if (term.number <= (this.#term?.number ?? 0)) return;
    this.#term = term;
    this.counts.terms += 1;
    this.world.note(() => `${term.primary.nodeId} has the term ${term.number}`);
    for (const worker of this.#workers) {
      const delayMs = this.dependencies.random.integer(1, 500);
      this.world.after(delayMs, () => worker.learn(this.#term ?? term));
    }
  }

  /** One transaction. Some of the jobs wait for an hour, and are cancelled or expire before. */
  #add(key: string): void {
    const { random, promises, database, world } = this.dependencies;
    const orderingKey = random.chance(0.6) ? random.pick(["a", "b", "c", "d", "e"]) : undefined;
    const keys = { tenant: key || undefined, orderingKey, idempotencyKey: undefined };
    const job = promises.newJob({ ...keys, producerId: undefined });
    const request = new Uint8Array(this.dependencies.requestBytes);
    request.set([job.number >> 8, job.number]);
    const fate = random.chance(0.1) ? random.pick(["cancel", "expire"]) : "run";
    const delayMs = fate === "run" ? random.pick([0, 0, 0, 0, 500, 3_000]) : hourMs;
    const deadlineMs = fate === "expire" ? 4_000 : this.dependencies.options.queue.deadlineMs;
    const priority = key.startsWith("tenant") ? 4 : random.pick([4, 4, 4, 7]);
    const options = promises.costs.optionsOf(job.number);
    const lane = { priority: levelOf({ priority, ...options }), key };
    const row = database.insert({ request, ...lane, options, orderingKey, delayMs, deadlineMs });
    if (fate !== "run") Object.assign(job, { isDone: true, minAttempt: Infinity });
    const hinted = this.#sendsHints ? this.alive[job.number % this.alive.length] : undefined;
    hinted?.run(() => hinted.handle({ type: "expect" }));
    world.after(random.chance(0.2) ? random.integer(1, 3_000) : 1, () => {
      row.commit();
      this.counts.adds += 1;
      world.note(() => `job ${job.number} is the row ${row.rowId}, with the key ${orderingKey}`);
      const pod = fate === "run" && random.chance(0.4) ? this.alive[0] : undefined;
      const added = { kind: "added", id: row.jobId, sequence: 0, state: "ready" } as const;
      promises.addEnded(promises.addBegan(job, pod ?? application), {
        ...added,
        created: true,
      });
      const watch = () => pod?.handle({ type: "watchJob", id: row.jobId });
      world.after(random.pick([1, 5_000]), () => pod?.run(watch));
      if (fate === "cancel" || random.chance(0.3)) this.#pin(row.rowId, fate === "cancel");
    });
  }

  /** Some of its transactions commit late, after a time has come. */
  #changeSchedules(random: SeededRandom): void {
    const { promises, database, world } = this.dependencies;
    database.onRun = (request, timeMs) => promises.schedules.inserted(request, timeMs);
    const store: ScheduleStore = {
      add: (request, options, onAdded) => {
        const { tenant: key = "", uniqueKey = "" } = options;
        const row = database.insert({ request, priority: 4, key, uniqueKey, options });
        world.after(random.pick([1, 3_000]), () => {
          row.commit();
          onAdded(row.jobId);
        });
      },
      cancel: (schedule, onEnded) => {
        const rowId = rowIdOf(schedule.id) ?? 0;
        if (database.endOf(rowId).isCancelled) return onEnded();
        const cancel = (sequence: number) => ({ type: "cancel", sequence }) as const;
        for (const pod of this.alive) pod.run(() => pod.pin(rowId, cancel));
        world.after(1_000, () => store.cancel(schedule, onEnded));
      },
    };
    for (let count = 0; count < 2; count++) promises.schedules.start(store, random, busyUntilMs);
  }

  /** A cancellation is repeated until it is committed. */
  #pin(rowId: number, cancels: boolean): void {
    const { random, database } = this.dependencies;
    this.world.after(random.integer(1, 2_000), () => {
      const cancel = (sequence: number) => ({ type: "cancel", sequence }) as const;
      for (const pod of this.alive) pod.run(() => pod.pin(rowId, cancels ? cancel : undefined));
      if (cancels && database.stateOf(rowId) === "cancelled") this.counts.cancels += 1;
      else if (cancels && database.stateOf(rowId) !== "expired") this.#pin(rowId, cancels);
    });
  }

  get #primary(): PostgresPod | undefined {
    return this.alive.find(({ id }) => id === this.#term?.primary.nodeId) ?? this.alive[0];
  }

  #replace(): void {
    const pod = this.#primary;
    this.#startPod();
    this.world.note(() => `${pod?.id} stops`);
    pod?.run(() => pod.handle({ type: "stopping" }));
    const drain = () => pod?.run(() => pod.handle({ type: "drain" }));
    this.world.after(500, () => this.#atPage(drain));
  }

  /** A page of the journal is short-lived, so half of the faults wait up to 2 s for one. */
  #atPage(act: () => void, leftMs = this.dependencies.random.pick([0, 2_000])): void {
    if (this.dependencies.database.hasJournal || leftMs <= 0) act();
    else this.world.after(20, () => this.#atPage(act, leftMs - 20));
  }

  #hurt(): void {
    const { random, network, database, world } = this.dependencies;
    const pod = this.#primary;
    const forMs = random.pick([500, 4_000, 7_000, 13_000, 40_000]);
    const cut = (isCut: (from: string, to: string) => boolean) => () =>
      network.cut(isCut, world.nowMs + forMs);
    const kill = (victims: readonly PostgresPod[]) => () => {
      for (const victim of victims) {
        victim.end(random.chance(0.5) ? () => 1 : network.timeoutMs);
        world.after(random.integer(1, forMs), () => this.#startPod());
      }
    };
    const faults = {
      "is replaced": () => this.#replace(),
      "is killed": kill(pod === undefined ? [] : [pod]),
      "is killed with all others": kill(this.alive),
      freezes: () => pod?.freeze(forMs),
      "is not heard by the database": cut((from, to) => from === pod?.id && to === databaseId),
      "does not hear the database": cut((from, to) => from === databaseId && to === pod?.id),
      "reaches only the database": cut((...ends) => {
        return ends.includes(pod?.id ?? "") && !ends.includes(databaseId);
      }),
      "sees the database restart": () => {
        database.restart();
        cut((...ends) => ends.includes(databaseId))();
      },
    };
    const [name, inflict] = random.pick(Object.entries(faults));
    world.note(() => `${pod?.id} ${name}, for ${forMs} ms`);
    this.counts.faults += 1;
    inflict();
  }
}
