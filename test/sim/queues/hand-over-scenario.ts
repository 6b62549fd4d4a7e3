/** One run of the simulation of `Memory` and `Disk` queues: rollouts and crashes of producers. */
import { poolOptions, queueOptions } from "../../support/engine-options.ts";
import { SeededRandom } from "../../support/seeded-random.ts";
import type { SimResult } from "../result.ts";
import { Cluster, type Place } from "../work/cluster.ts";
import { Violation } from "../work/observed.ts";
import { World } from "../world.ts";
import { EveryTicket } from "./every-ticket.ts";
import { GoodCopy } from "./good-copy.ts";
import { KeyOrder } from "./key-order.ts";

/** Pods are replaced, and perhaps cut off from each other too, or sidecars with disks crash. */
const fates = ["replaced", "cut off", "crashed"] as const;
type Fate = (typeof fates)[number];

/** What a run was like. */
interface QueuesFacts {
  readonly stops: number;
  readonly cuts: number;
  readonly crashes: number;
  readonly items: number;
}

/** Pods come and go for so long. */
const rolloutMs = 30_000;
/** After it, while items are open, one must end in any such time. */
const quietMs = 20_000;
/** A lost connection is noticed after this at the latest. */
const maxNoticeMs = 3_000;
/** Of every pod, ms. */
const graceMs = 12_000;
/** What a sidecar has after it, ms: docs/queues.md asks for 5 s, and for 15 s on a bad network. */
const sidecarMs = { usually: 4_000, cutOff: 15_000 };

/** Runs one seed. */
export function runHandOverSimulation(seed: number): SimResult<QueuesFacts> {
  const random = new SeededRandom(seed);
  const world = new World();
  const fate = random.pick<Fate>(fates);
  const tickets = new EveryTicket(fate === "replaced" ? "once" : "not again");
  const cluster = new Cluster({
    world,
    random: random.fork(),
    log: tickets,
    watchers: [tickets, new GoodCopy(), new KeyOrder()],
    turns: { gatherMs: random.pick([0, 3, 20]), asDriven: random.chance(0.5) },
    weather: { minDelayMs: 0.2, maxDelayMs: random.pick([2, 10, 60]), maxNoticeMs },
  });
  const rollout = new Rollout({ world, random: random.fork(), cluster, fate });
  let violation: SimResult["violation"];
  try {
    cluster.produce(world.nowMs + rolloutMs, random.pick([50, 100, 300]));
    rollout.begin();
    world.run(world.nowMs + rolloutMs + graceMs + sidecarMs.usually, () => false);
    let open = tickets.open();
    for (let before = Infinity; open.length > 0; before = open.length, open = tickets.open()) {
      if (open.length >= before) {
        throw new Violation("liveness", `${String(open.length)} items never end: ${open[0] ?? ""}`);
      }
      world.run(world.nowMs + quietMs, () => false);
    }
    if (fate !== "cut off") checkPlaces(cluster);
  } catch (error) {
    violation = violationOf(error, world);
  }
  const { stops, cuts, crashes } = rollout;
  const facts = { stops, cuts, crashes, items: tickets.count };
  return { seed, events: world.eventCount, facts, violation };
}

/** What a run has thrown, as its result. */
export function violationOf(error: unknown, world: World): SimResult["violation"] {
  const checker = error instanceof Violation ? error.checker : "no-throw";
  const message =
    error instanceof Violation || !(error instanceof Error)
      ? String(error)
      : (error.stack ?? error.message);
  return { checker, message, history: world.history() };
}

/** In the end each item is in one queue. */
function checkPlaces(cluster: Cluster): void {
  const places = new Map<string, string>();
  for (const { demands } of cluster.nodes()) {
    for (const { observed } of demands.values()) {
      for (const ticket of observed.queue.tickets()) {
        const other = places.get(ticket);
        if (other !== undefined) {
          throw new Violation("one-place", `${ticket} is at ${other} and ${observed.id}`);
        }
        places.set(ticket, observed.id);
      }
    }
  }
}

/** Replaces pods, adds some and takes some away, as rollouts and scaling do. */
class Rollout {
  stops = 0;
  cuts = 0;
  crashes = 0;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #cluster: Cluster;
  readonly #fate: Fate;
  readonly #staying: string[] = [];
  readonly #untilMs: number;
  #pods = 0;

  constructor(components: {
    readonly world: World;
    readonly random: SeededRandom;
    readonly cluster: Cluster;
    readonly fate: Fate;
  }) {
    this.#world = components.world;
    this.#random = components.random;
    this.#cluster = components.cluster;
    this.#fate = components.fate;
    this.#untilMs = this.#world.nowMs + rolloutMs;
  }

  begin(): void {
    const random = this.#random;
    for (let index = random.integer(2, 4); index > 0; index--) this.#startPod();
    for (let index = random.integer(1, 3); index > 0; index--) {
      this.#cluster.start(workerPlace(`worker-${String(index)}`, random));
    }
    this.#world.after(random.integer(500, 4_000), () => {
      if (this.#fate === "crashed") this.#crash();
      else this.#replace();
    });
  }

  /** One sidecar at a time, which comes back with what is on its disk. */
  #crash(): void {
    const random = this.#random;
    if (this.#world.nowMs >= this.#untilMs) return;
    const nodeId = random.pick(this.#staying);
    this.crashes += 1;
    this.#cluster.kill(nodeId);
    this.#world.after(random.integer(100, 1_500), () => {
      this.#cluster.start(producerPlace(nodeId, this.#fate));
    });
    this.#world.after(random.integer(1_500, 6_000), () => {
      this.#crash();
    });
  }

  #replace(): void {
    const random = this.#random;
    if (this.#world.nowMs >= this.#untilMs) return;
    if (this.#fate === "cut off" && random.chance(0.4)) {
      this.cuts += 1;
      this.#cluster.cutProducers(random.integer(100, 2_000));
    }
    const count = random.integer(1, 2);
    const isScaling = random.chance(0.2);
    for (let index = 0; index < count; index++) {
      // One that stays is there, as with `maxUnavailable` below 100 %.
      if (!isScaling || this.#staying.length < 2) this.#startPod();
      const nodeId = this.#staying.shift() ?? "";
      this.stops += 1;
      const programMs = random.chance(0.5) ? random.integer(0, 4_000) : graceMs;
      const moreMs = this.#fate === "cut off" ? sidecarMs.cutOff : sidecarMs.usually;
      this.#cluster.stop(nodeId, { programMs, graceMs: graceMs + moreMs });
    }
    this.#world.after(random.integer(500, 6_000), () => {
      this.#replace();
    });
  }

  #startPod(): void {
    this.#pods += 1;
    const nodeId = `web-${String(this.#pods)}`;
    this.#staying.push(nodeId);
    this.#cluster.start(producerPlace(nodeId, this.#fate));
  }
}

function producerPlace(nodeId: string, fate: Fate): Place {
  const options = queueOptions({
    desiredProviders: 3,
    maxProviders: 3,
    lease: { durationMs: 5_000, maxRuntimeMs: 60_000 },
    retry: { maxAttempts: 4, backoff: { initialMs: 50, maxMs: 500 } },
    queue: {
      maxItems: 200,
      maxBytes: 100_000,
      overflow: "refuse",
      maxWaiters: 10,
      durability: fate === "crashed" ? "disk" : "memory",
    },
  });
  const quick = Array.from({ length: 20 }, () => "quick" as const);
  return {
    nodeId,
    workers: [],
    spec: { demands: [{ name: "thumbs", options }], capability: undefined },
    mixture: [...quick, "slow", "slow", "slow", "failing", "rejected", "hopeless", "released"],
  };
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
