/**
 * One run of the simulation of a replicated queue: two minutes of adds at all pods, through
 * rollouts and faults, and then quiet until everything is done. The seed decides the faults.
 */
import { queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { type SimResult, violationOf } from "../result.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { CutNetwork } from "./partitioned-network.ts";
import { Promises } from "./checkers.ts";
import { extremeOptions, missingAtExtremes } from "./extremes.ts";
import { ScaledDemand } from "./scaled-demand.ts";
import { SavedDemand, simFile } from "./saved-demand.ts";
import { StoppedDemand } from "./stopped-demand.ts";
import { SimDemand, type Weather } from "./sim-demand.ts";
import { maxFillMessageMs, type Dependencies } from "./dependencies.ts";
import type { ScheduleStore } from "../schedule-load.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";

type Facts = { readonly weather: Weather } & SimDemand["counts"] & Promises["counts"];

const busyUntilMs = 120_000;
/** Every fault is over by then. */
const calmAtMs = busyUntilMs + 45_000;
const endAtMs = 600_000;

/** The longest add of a pod that no fault has hit, as the design promises it. */
const maxWaitsMs = { rollouts: 2_000, one: 17_000, many: Infinity } as const;

const weathers = ["rollouts", "one", "many", "one", "many"] as const;

/**
 * Runs one seed in which the producers keep the queue. In every fourth they are scaled and run as
 * Kubernetes Jobs. One fault can then lose the queue or stop it for long, so they have many faults
 * or none. In about every third, the workers stand by.
 */
export function runReplicationSimulation(seed: number): SimResult<Facts> {
  if (seed % 4 !== 3) return run(seed, SimDemand);
  return run(seed, ScaledDemand, seed % 12 === 11 ? "many" : "rollouts");
}

/**
 * Runs one seed in which all pods are stopped. In every fourth a file has the queue meanwhile, and
 * otherwise interim pods, in every fifth under many faults.
 */
export function runStopsSimulation(seed: number): SimResult<Facts> {
  if (seed % 4 === 0) return run(seed, SavedDemand, "rollouts");
  return run(seed, StoppedDemand, seed % 5 === 0 ? "many" : "rollouts");
}

/** Runs one seed with settings from the ends of their ranges. */
export function runExtremeQueuesSimulation(seed: number): SimResult<Facts> {
  return run(seed, SimDemand, undefined, extremeOptions(seed));
}

function run(
  seed: number,
  Pods: typeof SimDemand,
  weather: Weather = weathers[seed % weathers.length] ?? "one",
  extremes?: ReturnType<typeof extremeOptions>,
): SimResult<Facts> {
  const random = new SeededRandom(seed);
  const world = new World();
  const hasShortJobs = seed % 9 === 4;
  const isStopped = Pods === StoppedDemand || Pods === SavedDemand;
  // A drain waits for ten minutes, and so does an evicted interim pod.
  const untilMs = isStopped ? 4 * endAtMs : endAtMs;
  // Limits stop workers from leasing ahead. And after a failover, a queue with three outcomes would
  // not recognize a result that is sent again.
  const hasLimit = (): boolean => random.chance(0.5) && !hasShortJobs;
  const usualOptions = queueOptions({
    retry: { maxAttempts: 1_000, backoff: { maxMs: 2_000 } },
    ...(hasLimit() && {
      retention: { maxJobs: 3, keys: { maxJobs: 1_000, maxAgeMs: untilMs } },
    }),
    ...(hasLimit() && { maxRunning: { demand: 4 } }),
    ...(hasLimit() && { rateLimit: { demand: { perSecond: 1.8, burst: 3 } } }),
  });
  const options = extremes?.options ?? usualOptions;
  const promises = new Promises(world, options);
  promises.costs.hasCosts = seed % 11 === 6 && !extremes;
  const hasStandbys = seed % 3 === 0 || seed % 24 === 5 || Pods === SavedDemand;
  const recordMs = hasStandbys && seed % 9 !== 0 ? 15 : 0;
  // The responses to a pod's adds wait behind the records that it is sent. After a switchover, the
  // next primary sends it records too.
  promises.maxWaitMs = maxWaitsMs[weather] + (recordMs > 0 ? 2 * maxFillMessageMs : 0);
  if (isStopped) promises.maxWaitMs = Infinity;
  promises.isExtreme = extremes !== undefined;
  promises.mayInterrupt = weather !== "rollouts" || promises.isExtreme || isStopped;
  promises.mayCountLapses = weather === "many" || promises.isExtreme || isStopped;
  const dependencies: Dependencies = {
    ...{ world, random, promises, options, hasShortJobs, ...extremes },
    network: new CutNetwork(world, random.fork(), random.pick([2, 20, 100])),
    gatherMs: random.pick([0, 2, 20]),
    requestBytes: seed % 8 === 2 && !hasShortJobs && options.queue.maxBytes > 1_024 ? 140_000 : 2,
    cancelsAdds: seed % 16 === 10,
    isEncoded: seed % 32 === 1,
    watchesLate: seed % 10 === 6,
    isCrowded: seed % 6 === 5,
    slice: sliceOf(seed, weather),
    standbys: hasStandbys ? random.pick(["on", "on", "edited"] as const) : "none",
    recordMs,
    changesSelector: seed % 17 === 16,
    lingerMs: seed % 7 === 6 ? 20_000 : 0,
    startsInterimPods: Pods === StoppedDemand,
    saved: Pods === SavedDemand ? simFile() : undefined,
  };
  const demand = new Pods(dependencies, weather, busyUntilMs);
  // With long gaps between adds, faults meet a queue that is hibernating.
  const maxGapMs = seed % 7 === 3 ? 10_000 : 2_000;
  world.after(2_000, () => addJobs(dependencies, demand, maxGapMs));
  // A program's schedule is an unfinished job, so a queue that has one never ends cleanly.
  const hasSchedules = Pods === SimDemand && !extremes;
  if (hasSchedules) world.after(2_000, () => changeSchedules(dependencies, demand, seed));
  const findMissing = () =>
    extremes
      ? missingAtExtremes(dependencies, (id) => demand.stateOf(id))
      : (promises.missing() ??
        (hasSchedules ? promises.schedules.silence(busyUntilMs) : undefined));
  let violation: SimResult["violation"];
  try {
    world.run(busyUntilMs, () => false);
    const isOver = (): boolean =>
      (weather === "rollouts" || world.nowMs >= calmAtMs) &&
      demand.isSettled &&
      findMissing() === undefined;
    while (world.nowMs < untilMs && !isOver()) world.run(world.nowMs + 5_000, () => false);
    promises.checkRate();
    // A run is replaced if it waits until the next time, as under a limit or behind a burst.
    const isLimited = hasShortJobs || (options.rateLimit ?? options.maxRunning) !== undefined;
    const isSteady = weather === "rollouts" && Pods === SimDemand;
    if (isSteady && !isLimited && !extremes && !promises.costs.hasCosts)
      promises.schedules.checkEveryTime(busyUntilMs);
    const missing = findMissing();
    if (missing !== undefined) throw missing;
    if (!demand.isSettled) throw new Violation("stuck", "the story of the pods has not ended");
  } catch (error) {
    violation = violationOf(error, world);
  }
  const facts = { weather, ...demand.counts, ...promises.counts };
  return { seed, events: world.eventCount, facts, violation };
}

/** With many faults, a change of role may take longer than a partner bears silence. */
function sliceOf(seed: number, weather: Weather): Dependencies["slice"] {
  if (seed % 3 === 0) return { records: undefined, ms: 0 };
  return weather === "many" ? { records: 1, ms: seed % 3 === 1 ? 40 : 5 } : { records: 8, ms: 1 };
}

/** Adds go to any pod, and cancels to the primary. A call without a reply is repeated. */
function changeSchedules({ world, promises }: Dependencies, demand: SimDemand, seed: number): void {
  const random = new SeededRandom(seed + 1_000_003);
  const repeat = (inputOf: (isRepeat: boolean) => CallInput, onDone: (id: string) => void) => {
    let isDone = false;
    const send = (isRepeat: boolean): void => {
      if (isDone) return;
      const input = inputOf(isRepeat);
      const pods = input.type === "add" ? demand.staying() : demand.primary();
      const pod = pods.length === 0 ? undefined : random.pick(pods);
      const onReply = (reply: DemandReply): void => {
        if (isDone || (reply.kind !== "added" && reply.kind !== "slice")) return;
        isDone = true;
        world.after(1, () => onDone(reply.kind === "added" ? reply.id : ""));
      };
      pod?.run(() => pod.call(input, onReply));
      world.after(3_000, () => send(true));
    };
    send(false);
  };
  let lastNumber = 0;
  const store: ScheduleStore = {
    add: (request, options, onAdded) => {
      const origin = { producerId: "schedules", number: ++lastNumber, confirmedThrough: 0 };
      repeat((isRepeat) => {
        const caller = { origin: { ...origin, isRepeat }, withoutOutcome: true };
        return { type: "add", request, options, caller };
      }, onAdded);
    },
    cancel: ({ uniqueKey, tenant }, onEnded) => {
      const filter = { uniqueKey, tenant, isSchedule: true };
      const bulk = { action: "cancel", filter, all: true } as const;
      repeat(() => ({ type: "bulk", bulk }), onEnded);
    },
  };
  for (let count = 0; count < 2; count++) promises.schedules.start(store, random, busyUntilMs);
}

/** A third of the adds repeat a recent idempotency key or (id, number), at any pod. */
function addJobs(dependencies: Dependencies, demand: SimDemand, maxGapMs: number): void {
  const { promises, random, world } = dependencies;
  if (world.nowMs >= busyUntilMs) return;
  const pods = demand
    .staying()
    .filter((it) => it.isAdding && !it.isFrozen && it.engine.term !== undefined);
  const { hasShortJobs } = dependencies;
  const { maxJobs = Infinity, maxAgeMs } = dependencies.options.retention.keys;
  const keepsKeys = maxJobs > 0 && maxAgeMs >= endAtMs;
  const burst = hasShortJobs ? (random.chance(0.05) ? 60 : 0) : random.pick([1, 1, 1, 3]);
  for (let count = burst; count > 0 && pods.length > 0; count--) {
    const keyed = promises.jobs.slice(-20).filter((it) => it.idempotencyKey ?? it.producerId);
    // Four jobs in a row have one key. They differ in their tenant or kind (`SimPod.add`).
    const tenant = promises.jobs.length % 4 < 2 ? undefined : "acme";
    const idempotencyKey =
      random.chance(0.5) && keepsKeys ? `key-${String(promises.jobs.length >> 2)}` : undefined;
    const isOrdered = random.chance(hasShortJobs ? 0.1 : 0.8);
    const orderingKey = isOrdered ? random.pick(["a", "b", "c", "d", "e"]) : undefined;
    const isRepeat = keyed.length > 0 && random.chance(0.33);
    const producerId = random.chance(0.3) ? "program" : undefined;
    const keys = { tenant, idempotencyKey, orderingKey, producerId };
    random.pick(pods).add(isRepeat ? random.pick(keyed) : promises.newJob(keys), isRepeat);
  }
  world.after(random.integer(1, maxGapMs), () => addJobs(dependencies, demand, maxGapMs));
}
