/** Programs that outlive their connections, and repeat their pending adds. */
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { ObservedDemand, Watcher } from "../work/observed.ts";
import type { SimNode } from "../work/sim-node.ts";
import type { World } from "../world.ts";
import type { OneJob } from "./one-job.ts";

/** Adds that one producer may have pending. */
const window = 30;

interface Connection {
  /** The numbers of adds, by their calls. */
  readonly calls: Map<number, number>;
}

interface Producer {
  readonly node: SimNode;
  readonly producerId: string;
  /** Its adds have these in turn. */
  readonly tenants: readonly (string | undefined)[];
  /** Requests by their numbers, the lowest first. */
  readonly pending: Map<number, Uint8Array>;
  lastNumber: number;
  connection: Connection;
}

interface Components {
  readonly world: World;
  readonly random: SeededRandom;
  readonly checker: OneJob;
}

/** All producers of a run. They get their replies as a watcher of the queues. */
export class RepeatingProducers implements Watcher {
  readonly name = "repeating-producers";
  readonly #components: Components;
  readonly #producers: Producer[] = [];
  readonly #calls = new Map<number, [Producer, Connection, Uint8Array]>();
  #lastCall = 0;

  constructor(components: Components) {
    this.#components = components;
  }

  /** Adds that have no reply yet. */
  get pending(): number {
    return this.#producers.reduce((sum, { pending }) => sum + pending.size, 0);
  }

  /** Starts a producer at a node. It makes new adds, and loses connections, until a moment. */
  start(node: SimNode, untilMs: number): void {
    const { world, random } = this.#components;
    const producerId = `producer-${this.#producers.length}`;
    const tenants = this.#producers.length === 0 ? [undefined] : [undefined, "a", "a", "b"];
    const state = { pending: new Map(), lastNumber: 0, connection: { calls: new Map() } };
    const producer: Producer = { node, producerId, tenants, ...state };
    this.#producers.push(producer);
    const step = (): void => {
      const isBusy = world.nowMs < untilMs;
      if (isBusy && random.chance(0.03)) this.#reconnect(producer);
      for (let count = isBusy ? random.integer(0, 3) : 0; count > 0; count--) this.#add(producer);
      if (isBusy || producer.pending.size > 0) world.after(random.integer(1, 300), step);
    };
    step();
  }

  said(_demand: ObservedDemand, effect: QueuePodEffect): void {
    const open = effect.type === "reply" ? this.#calls.get(effect.call) : undefined;
    if (effect.type !== "reply" || open === undefined) return;
    const { world, random, checker } = this.#components;
    const [producer, connection, request] = open;
    this.#calls.delete(effect.call);
    const tenant = tenantOf(producer, connection.calls.get(effect.call) ?? 0);
    checker.replied({ connection, tenant }, request, effect.reply);
    // The reply is lost if the connection ends first.
    world.after(random.integer(0, 400), () => {
      if (producer.connection !== connection) return;
      producer.pending.delete(connection.calls.get(effect.call) ?? 0);
      connection.calls.delete(effect.call);
    });
  }

  /** The sidecar cancels the waiting adds of a connection that has ended, the latest first. */
  #reconnect(producer: Producer): void {
    const { node, connection } = producer;
    producer.connection = { calls: new Map() };
    for (const call of [...connection.calls.keys()].reverse()) {
      node.tellQueues({ type: "addCancelled", call });
    }
    for (const number of producer.pending.keys()) this.#send(producer, number, true);
  }

  #add(producer: Producer): void {
    const { random, checker } = this.#components;
    if (producer.pending.size >= window) return;
    producer.lastNumber += 1;
    producer.pending.set(producer.lastNumber, checker.newRequest(random.chance(0.05)));
    this.#send(producer, producer.lastNumber, false);
  }

  #send(producer: Producer, number: number, isRepeat: boolean): void {
    const { node, producerId, connection, pending } = producer;
    const request = pending.get(number);
    if (request === undefined) return;
    const [lowest = number] = pending.keys();
    const origin = { producerId, number, confirmedThrough: lowest - 1, isRepeat };
    this.#lastCall += 1;
    const call = this.#lastCall;
    this.#calls.set(call, [producer, connection, request]);
    connection.calls.set(call, number);
    const options = { tenant: tenantOf(producer, number) };
    node.tellQueues({ type: "add", call, request, options, caller: { origin } });
  }
}

function tenantOf({ tenants }: Producer, number: number): string | undefined {
  return tenants[number % tenants.length];
}
