/** One run of the work simulation: a cluster made from a seed, faults for a while, then quiet. */
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import { poolOptions, queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { type SimResult, violationOf } from "../result.ts";
import { World } from "../world.ts";
import { Bounds, CreditBound, WorkerBound, SlotBound, WorkBound } from "./limit-checkers.ts";
import { Cluster, type Place } from "./cluster.ts";
import { drawFloods, FewestRunning } from "./floods.ts";
import { OneLease, OneOutcome, RightAttempts, StaleLease } from "./job-checkers.ts";
import { ParkedOrder, SpareUse } from "./lease-ahead-checkers.ts";
import { LeaseLedger } from "./lease-ledger.ts";
import { ClosedLast, OneAnswer, RecordedFirst, StartedFirst } from "./channel-checkers.ts";
import { type CapabilityTurn, type DemandTurn, Violation, type Watcher } from "./observed.ts";
import type { TurnHabits } from "./sim-pump.ts";
import type { WorkerHabits } from "./worker-app.ts";
import { OwnSchedules } from "./own-schedules.ts";

/** What a run was like. */
interface WorkFacts {
  readonly kills: number;
  readonly breaks: number;
  readonly crashes: number;
  /** Turns of two inputs or more. */
  readonly shared: number;
  /** Turns in which inputs met what was due. */
  readonly late: number;
  /** Turns in which a tenant got a job while another one waited. */
  readonly contested: number;
  /** Deliveries on a spare credit, and parked jobs that others have passed. */
  readonly spares: number;
  readonly passes: number;
}

/** Faults come this long. */
const faultTimeMs = 20_000;

/** After it, while jobs are open, one must end in any such time. */
const progressTimeMs = 60_000;

/**
 * A call of a worker may wait this long at most: longer than any wait of a pull, any verb timeout.
 */
const longestCallMs = 20_000;

/** The checkers of leases and credit. */
export function workCheckers() {
  const ledger = new LeaseLedger();
  const outcomes = new OneOutcome();
  const work = new WorkBound();
  const watchers = [
    ledger,
    outcomes,
    new OneLease(ledger),
    new StaleLease(ledger),
    new RightAttempts(ledger),
    new RecordedFirst(ledger),
    new ClosedLast(),
    new OneAnswer(ledger),
    new WorkerBound(),
    new CreditBound(),
    new SlotBound(),
    new Bounds(),
    new StartedFirst(),
    work,
  ];
  return { watchers, ledger, outcomes, work };
}

/** Runs one seed. */
export function runWorkSimulation(seed: number): SimResult<WorkFacts> {
  const random = new SeededRandom(seed);
  const world = new World();
  const { watchers, ledger, outcomes, work } = workCheckers();
  const slots = new FewestRunning(ledger);
  const spareUse = new SpareUse();
  const parked = new ParkedOrder();
  const turns = new TurnCount();
  const schedules = new OwnSchedules(world);
  const maxDelayMs = random.pick([2, 10, 60]);
  const cluster = new Cluster({
    world,
    random: random.fork(),
    turns: turnHabits(random),
    watchers: [...watchers, slots, spareUse, parked, turns, schedules],
    log: work,
    weather: { minDelayMs: 0.2, maxDelayMs, maxNoticeMs: 3_000 },
  });
  const faults = { kills: 0, breaks: 0, crashes: 0 };
  const faultsUntilMs = world.nowMs + faultTimeMs;
  let violation: SimResult["violation"];
  try {
    const places = withFloods(makePlaces(random), new SeededRandom(seed + 1_000_003));
    cluster.produce(faultsUntilMs - 2_000, random.pick([40, 150, 400]));
    for (const place of places) {
      world.after(random.integer(0, 500), () => {
        cluster.start(place);
      });
    }
    scheduleFaults({ world, random: random.fork(), cluster, places, faultsUntilMs, facts: faults });
    schedules.start(cluster, new SeededRandom(seed + 2_000_003), faultsUntilMs);
    world.run(faultsUntilMs, () => false);
    let open: readonly string[] = [];
    let progressUntilMs = faultsUntilMs + progressTimeMs;
    while (world.nowMs < progressUntilMs) {
      world.run(world.nowMs + 1_000, () => false);
      const still = outcomes.openJobs().map(({ demand, sequence }) => `${demand.id} ${sequence}`);
      // Their number says nothing: an add that waited takes the place of a job that ends.
      if (open.some((it) => !still.includes(it))) progressUntilMs = world.nowMs + progressTimeMs;
      open = still;
      const unanswered = cluster.openCalls(world.nowMs - longestCallMs);
      const isIdle = open.length + unanswered === 0 && world.nowMs > faultsUntilMs + 5_000;
      if (isIdle && schedules.silence(cluster, faultsUntilMs) === undefined) break;
    }
    checkLiveness(outcomes, cluster, world.nowMs);
    const silence = schedules.silence(cluster, faultsUntilMs);
    if (silence !== undefined) throw silence;
  } catch (error) {
    violation = violationOf(error, world);
  }
  const { shared, late } = turns;
  const facts = {
    ...faults,
    shared,
    late,
    contested: slots.contested,
    spares: spareUse.spares,
    passes: parked.passes,
  };
  return { seed, events: world.eventCount, facts, violation };
}

/** Once faults stop, every accepted job of a living producer ends and every call is answered. */
function checkLiveness(outcomes: OneOutcome, cluster: Cluster, nowMs: number): void {
  const open = outcomes.openJobs();
  const [first] = open;
  if (first !== undefined) {
    const { demand, sequence } = first;
    const job = demand.queue.job(sequence);
    const why = demand.queue.explain(sequence, nowMs)?.reasons[0]?.code ?? "no reason";
    throw new Violation(
      "liveness",
      `${String(open.length)} accepted jobs never end; job ${String(sequence)} of ${demand.id} is ` +
        `${job?.state ?? "gone"} (${why})`,
    );
  }
  const calls = cluster.openCalls(nowMs - longestCallMs);
  if (calls > 0) throw new Violation("liveness", `${String(calls)} calls were never answered`);
}

interface FaultPlan {
  readonly world: World;
  readonly random: SeededRandom;
  readonly cluster: Cluster;
  readonly places: readonly Place[];
  readonly faultsUntilMs: number;
  readonly facts: { kills: number; breaks: number; crashes: number };
}

export function scheduleFaults(plan: FaultPlan): void {
  const { world, random, cluster, faultsUntilMs, facts } = plan;
  const meanGapMs = random.pick([300, 1_000, 3_000]);
  const strike = (): void => {
    if (world.nowMs >= faultsUntilMs) return;
    const kind = random.next();
    if (kind < 0.35) {
      facts.breaks += 1;
      cluster.breakConnection();
    } else if (kind < 0.6) {
      facts.crashes += 1;
      cluster.crashWorker();
    } else if (kind < 0.65) {
      cluster.pause();
    } else if (kind < 0.72) {
      stopInOrder(plan);
    } else {
      // Producers die less often: with every death their queues are gone, and with them the test.
      const place = random.pick(plan.places);
      if (place.spec.demands.length === 0 || random.chance(0.2)) {
        facts.kills += 1;
        cluster.kill(place.nodeId);
        startAgain(plan, place, random.integer(20, 4_000));
      }
    }
    world.after(random.next() * 2 * meanGapMs, strike);
  };
  world.after(1_000, strike);
}

/** A worker drains, ends and comes back, as in a rolling update. */
function stopInOrder(plan: FaultPlan): void {
  const workers = plan.places.filter(({ spec }) => spec.capability !== undefined);
  const place = plan.random.pick(workers);
  plan.cluster.drain(place.nodeId);
  startAgain(plan, place, plan.random.integer(3_200, 6_000));
}

function startAgain(plan: FaultPlan, place: Place, delayMs: number): void {
  plan.world.after(delayMs, () => {
    const living = plan.cluster.nodes().some((node) => node.self.nodeId === place.nodeId);
    if (!living) plan.cluster.start(place);
  });
}

/** Turns of one input in half of the runs; else of what comes within some ms, or in a busy time. */
function turnHabits(random: SeededRandom): TurnHabits {
  return { gatherMs: random.pick([0, 0, 3, 20]), asDriven: random.chance(0.5) };
}

/** Counts turns that one input at a time would not have. */
class TurnCount implements Watcher {
  readonly name = "turns";
  shared = 0;
  late = 0;

  afterDemand(_demand: unknown, turn: DemandTurn): void {
    this.#count(turn);
  }

  afterCapability(_capability: unknown, turn: CapabilityTurn): void {
    this.#count(turn);
  }

  #count(turn: { readonly inputs: readonly unknown[]; readonly due: boolean }): void {
    if (turn.inputs.length > 1) this.shared += 1;
    if (turn.inputs.length > 0 && turn.due) this.late += 1;
  }
}

function makePlaces(random: SeededRandom): Place[] {
  const places: Place[] = [];
  const producerCount = random.integer(1, 3);
  const workerCount = random.integer(1, 4);
  for (let index = 0; index < producerCount; index++) {
    const names = random.chance(0.3) ? ["thumbs", "previews"] : ["thumbs"];
    places.push({
      nodeId: `web-${String(index)}`,
      spec: {
        demands: names.map((name) => ({ name, options: demandOptions(random) })),
        capability: undefined,
      },
      workers: [],
    });
  }
  for (let index = 0; index < workerCount; index++) {
    const options = poolOptions({
      concurrency: random.integer(1, 4),
      maxDemands: random.integer(producerCount * 2, 8),
      settlementTimeoutMs: 10_000,
    });
    places.push({
      nodeId: `worker-${String(index)}`,
      spec: { demands: [], capability: { name: "resize", options } },
      workers: Array.from({ length: random.integer(1, 3) }, () => workerHabits(random)),
    });
  }
  return places;
}

/** Half of the runs have floods, and some of those limit each to a share of the slots. */
function withFloods(places: Place[], random: SeededRandom): Place[] {
  if (random.chance(0.5)) return places;
  const limit = random.chance(0.3) && ({ maxRunning: { perTenant: "80%" } } as const);
  return places.map((place) => {
    const demands = place.spec.demands.map((it) => ({
      ...it,
      options: { ...it.options, ...limit },
    }));
    return { ...place, spec: { ...place.spec, demands }, floods: drawFloods(random) };
  });
}

function demandOptions(random: SeededRandom): DemandOptions {
  const maxProviders = random.integer(1, 4);
  return queueOptions({
    desiredProviders: random.integer(1, maxProviders),
    maxProviders,
    lease: { durationMs: random.integer(1_000, 3_000), maxRuntimeMs: 5_000 },
    retry: { maxAttempts: random.integer(1, 4), backoff: { initialMs: 50, maxMs: 500 } },
    queue: {
      maxJobs: random.pick([5, 30, 200]),
      maxBytes: random.pick([2_000, 100_000]),
      overflow: random.pick(["refuse", "wait"]),
      maxWaiters: 10,
    },
    deadLetter: random.pick([{ maxJobs: 3 }, {}]),
    retention: { maxJobs: random.pick([5, 1_000]) },
  });
}

function workerHabits(random: SeededRandom): WorkerHabits {
  return {
    presence: random.chance(0.6),
    maxPull: random.integer(1, 4),
    waitMs: random.pick([100, 1_000, 5_000]),
    parallel: random.integer(1, 4),
  };
}
