/**
 * Runs in which keys, outcomes and dead jobs reach their ages and fill their rooms, and tenants are
 * erased (programs.ts). In `work` the queue is an own one, whose workers have faults. In `queues`
 * it is replicated, through rollouts and faults. `--seed 17 --step 17` runs only these.
 */
import { chargeOf, noCharge } from "../../../sidecar/work/core/memory-charge.ts";
import type { DemandOptions } from "../../../sidecar/work/jobs/demand-options.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import { queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import { workerPlace } from "../queues/own-queue-scenario.ts";
import { Promises } from "../replication/checkers.ts";
import type { Dependencies } from "../replication/dependencies.ts";
import { CutNetwork } from "../replication/partitioned-network.ts";
import { SimDemand } from "../replication/sim-demand.ts";
import { type SimResult, violationOf } from "../result.ts";
import { Cluster } from "../work/cluster.ts";
import { WorkBound } from "../work/limit-checkers.ts";
import type { Watcher } from "../work/observed.ts";
import { scheduleFaults } from "../work/scenario.ts";
import { World } from "../world.ts";
import type { Endpoint, Target } from "./client.ts";
import { Programs } from "./programs.ts";

const busyUntilMs = 70_000;
const endAtMs = 100_000;

/** The keys of other Demands leave this one only the room that it always has. */
const others = { ...noCharge, keyBytes: 1e9 };

const error = { code: "SIM", message: "it failed", retryable: false, details: "" };

export function isRetentionSeed(seed: number): boolean {
  return seed % 17 === 0;
}

export function runRetentionSimulation(
  seed: number,
  queue: "own" | "replicated",
): SimResult<Programs["counts"]> {
  const random = new SeededRandom(seed);
  const world = new World();
  const options = queueOptions({
    retry: { maxAttempts: 1_000, backoff: { maxMs: 1_000 } },
    queue: { maxJobs: random.pick([6, 12, 1_000]), overflow: random.pick(["refuse", "wait"]) },
    deadLetter: { maxAgeMs: random.pick([10_000, 40_000]) },
    retention: {
      maxAgeMs: random.pick([1_000, 8_000]),
      keys: { maxAgeMs: random.pick([20_000, 60_000]) },
      ...(random.chance(0.4) && { maxJobs: 6 }),
    },
  });
  const target = (queue === "own" ? ownQueue : replicatedQueue)(world, options, random.fork());
  const programs = new Programs(target, options, random.fork());
  let violation: SimResult["violation"];
  try {
    programs.start(busyUntilMs);
    world.run(endAtMs, () => false);
  } catch (thrown) {
    violation = violationOf(thrown, world);
  }
  return { seed, events: world.eventCount, facts: programs.counts, violation };
}

function ownQueue(world: World, options: DemandOptions, random: SeededRandom): Target {
  const replies = new Map<number, (reply: DemandReply) => void>();
  const watcher: Watcher = {
    name: "replies",
    said: (_, effect) => effect.type === "reply" && replies.get(effect.call)?.(effect.reply),
  };
  const cluster = new Cluster({
    world,
    random: random.fork(),
    log: new WorkBound(),
    watchers: [watcher],
    turns: { gatherMs: random.pick([0, 3, 20]), asDriven: random.chance(0.5) },
    weather: { minDelayMs: 0.2, maxDelayMs: random.pick([2, 10, 60]), maxNoticeMs: 3_000 },
  });
  const memory = { nodeId: "web", limit: chargeOf(1e9, 0), others };
  const spec = { demands: [{ name: "thumbs", options }], capability: undefined, memory };
  const node = cluster.start({ nodeId: "web", workers: [], spec });
  const places = ["worker-1", "worker-2"].map((name) => workerPlace(name, random));
  for (const place of places) cluster.start(place);
  const facts = { kills: 0, breaks: 0, crashes: 0 };
  scheduleFaults({ world, random, cluster, places, faultsUntilMs: 20_000, facts });
  const endpoint: Endpoint = {
    queue: node.demands.get("thumbs")?.queue,
    call: (input, onReply) => {
      const call = replies.size + 1;
      replies.set(call, onReply);
      node.tellQueues({ ...input, call });
    },
  };
  return { world, maxLagMs: 100, losses: () => 0, endpoint: () => endpoint };
}

function replicatedQueue(world: World, options: DemandOptions, random: SeededRandom): Target {
  const promises = new Promises(world, options);
  const program: Dependencies["program"] = {
    workers: [],
    run: (worker, { kind, lease, request: result }) => {
      const action =
        kind === "rejected"
          ? ({ kind: "reject", error } as const)
          : ({ kind: "complete", result } as const);
      world.after(random.integer(10, 600), () => worker.run(() => worker.act(lease, action)));
    },
  };
  const dependencies: Dependencies = {
    world,
    random,
    promises,
    options,
    program,
    others,
    network: new CutNetwork(world, random.fork(), random.pick([2, 20, 100])),
    gatherMs: random.pick([0, 2, 20]),
    requestBytes: 2,
    isEncoded: random.chance(0.3),
    watchesLate: false,
    isCrowded: random.chance(0.3),
    slice: random.chance(0.5) ? { records: 8, ms: 1 } : { records: undefined, ms: 0 },
    standbys: random.chance(0.25) ? "on" : "none",
    recordMs: random.pick([0, 0, 2]),
  };
  const weather = random.pick(["rollouts", "one", "many"] as const);
  const demand = new SimDemand(dependencies, weather, busyUntilMs);
  const endpoint = (isAdd: boolean): Endpoint | undefined => {
    const pods = isAdd ? demand.staying() : demand.primary().filter((it) => it.engine.queue);
    const running = pods.filter((it) => it.isAlive && !it.isFrozen && it.engine.term);
    if (running.length === 0) return undefined;
    const pod = random.pick(running);
    return { queue: pod.engine.queue, call: (input, onReply) => pod.call(input, onReply) };
  };
  const maxLagMs = weather === "rollouts" ? 3_000 : Infinity;
  return { world, maxLagMs, losses: () => promises.losses, endpoint };
}
