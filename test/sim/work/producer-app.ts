/** A simulated producer beside a demand: adds jobs, cancels some, redrives dead ones. */
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { World } from "../world.ts";
import type { Flood } from "./floods.ts";
import { type JobBehaviour, requestOf } from "./job-behaviour.ts";
import type { SimNode } from "./sim-node.ts";

/** How often each behaviour comes, in parts of the whole. */
const mixture: readonly JobBehaviour[] = [
  ...Array.from({ length: 20 }, () => "quick" as const),
  ...Array.from({ length: 4 }, () => "slow" as const),
  ...Array.from({ length: 3 }, () => "failing" as const),
  "rejected",
  "hopeless",
  "poison",
  "endless",
  "released",
  "released",
];

/** One life of one producer process, as long as its sidecar's. */
export class ProducerApp {
  readonly #node: SimNode;
  readonly #demand: string;
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #mixture: readonly JobBehaviour[];
  readonly #calls = new Map<number, (reply: DemandReply) => void>();
  readonly #sequences: number[] = [];
  #lastCall = 0;
  #isOver = false;
  #hasTenants = false;

  constructor(
    node: SimNode,
    demand: string,
    components: {
      readonly world: World;
      readonly random: SeededRandom;
      readonly mixture?: readonly JobBehaviour[];
    },
  ) {
    this.#node = node;
    this.#demand = demand;
    this.#world = components.world;
    this.#random = components.random;
    this.#mixture = components.mixture ?? mixture;
  }

  /** Calls that got no answer. */
  get openCalls(): number {
    return this.#calls.size;
  }

  /** The program ends before its sidecar. */
  end(): void {
    this.#isOver = true;
    this.#calls.clear();
  }

  /** Adds jobs until a moment. */
  produce(untilMs: number, meanGapMs: number, maxBurst = 12): void {
    const next = (): void => {
      if (!this.#node.isAlive || this.#isOver || this.#world.nowMs >= untilMs) return;
      const burst = this.#random.chance(0.1) ? this.#random.integer(2, maxBurst) : 1;
      for (let index = 0; index < burst; index++) this.#add();
      if (this.#random.chance(0.06)) this.#cancelSome();
      if (this.#random.chance(0.06)) this.#takeDead();
      this.#world.after(this.#random.next() * 2 * meanGapMs, next);
    };
    next();
  }

  /** Adds a flood, unless its time is after `untilMs`. From now on, most jobs have a tenant. */
  flood({ afterMs, count, behaviour, sizeBytes, optionsOf }: Flood, untilMs: number): void {
    this.#hasTenants = true;
    this.#world.after(afterMs, () => {
      if (!this.#node.isAlive || this.#isOver || this.#world.nowMs >= untilMs) return;
      const request = requestOf(behaviour, sizeBytes);
      for (let index = 0; index < count; index++) {
        const call = this.#open(() => undefined);
        this.#say({ type: "add", call, request, options: optionsOf(index) });
      }
    });
  }

  reply(call: number, reply: DemandReply): void {
    const listener = this.#calls.get(call);
    this.#calls.delete(call);
    listener?.(reply);
  }

  #add(): void {
    const request = requestOf(this.#random.pick(this.#mixture), this.#random.integer(1, 400));
    const random = this.#random;
    const options = {
      ...(random.chance(0.3) && { priority: random.integer(0, 9) }),
      ...(random.chance(0.1) && { delayMs: random.integer(0, 3_000) }),
      ...(random.chance(0.1) && { deadlineMs: random.integer(50, 8_000) }),
      ...(this.#hasTenants && random.chance(0.8) && { tenant: random.pick(["a", "b", "c"]) }),
      ...(this.#hasTenants && { cost: request.length % 3 }),
      ...(random.chance(0.15) && orderingKeyOf(random.integer(0, 3))),
      ...(random.chance(0.1) && idempotencyKeyOf(random.integer(0, 40))),
    };
    const call = this.#open((reply) => {
      if (reply.kind === "added") this.#sequences.push(reply.sequence);
    });
    this.#say({ type: "add", call, request, options });
    if (random.chance(0.03)) {
      this.#world.after(random.integer(0, 500), () => {
        if (!this.#calls.delete(call) || !this.#node.isAlive) return;
        this.#say({ type: "addCancelled", call });
      });
    }
  }

  #cancelSome(): void {
    if (this.#sequences.length === 0) return;
    const sequence = this.#random.pick(this.#sequences);
    const call = this.#open(() => undefined);
    this.#say({ type: "cancel", call, sequence });
  }

  /** Redrives one job, if it is dead, or some of the dead ones; discards a few. */
  #takeDead(): void {
    const random = this.#random;
    const call = this.#open(() => undefined);
    if (random.chance(0.3) && this.#sequences.length > 0) {
      this.#say({ type: "redrive", call, sequence: random.pick(this.#sequences) });
      return;
    }
    const action = random.chance(0.2) ? "discard" : "redrive";
    const limit = random.integer(1, 6);
    const filter = { olderThanMs: random.pick([0, 1_000]) };
    this.#say({ type: "bulk", call, bulk: { action, filter, limit } });
  }

  #open(listener: (reply: DemandReply) => void): number {
    this.#lastCall += 1;
    this.#calls.set(this.#lastCall, listener);
    return this.#lastCall;
  }

  #say(input: QueuePodInput): void {
    this.#node.queues.get(this.#demand)?.handle(input);
  }
}

/** Each ordering key is used with a tenant and without one. */
function orderingKeyOf(number: number) {
  return { orderingKey: `key${String(number >> 1)}`, ...(number % 2 === 1 && { tenant: "acme" }) };
}

/** Each idempotency key is used with a kind and without one, and the same holds for a tenant. */
function idempotencyKeyOf(number: number) {
  return {
    idempotencyKey: `id${String(number >> 2)}`,
    ...(number % 2 === 1 && { kind: "odd" }),
    ...(number % 4 >= 2 && { tenant: "acme" }),
  };
}
