/**
 * Races the saves and renewals of frameworks with new values, other lifetimes and sign-outs. Reads
 * then show when each key expires.
 */
import type { Call } from "../../../sidecar/sessions/protocol/messages.ts";
import type { Operation as RedisOperation } from "../../../sidecar/sessions/protocol/operations.ts";
import type { RouterResult } from "../../../sidecar/sessions/protocol/router.ts";
import { partitionOf } from "../../../sidecar/sessions/store/records/index.ts";
import type { Action, Operation } from "../../linearizability/history.ts";
import type { Front } from "./front.ts";
import type { Simulation } from "./relief-pods.ts";

/** The names of the keys begin with this. */
export const resavedPrefix = "resaved-";

const ttlMs = 2_000;
const otherTtlsMs = [600, ttlMs, 60_000];
const raceMs = 400;
const callsOfRace = 6;
/** The reads that follow a race, counted from its end. */
const readsAfterMs = [1_000, 1_700, 1_900, 3_300];

/** Starts races, each with a new key, so that no later write hides a wrong expiry. */
export function raceResaves(
  simulation: Simulation,
  fronts: readonly Front[],
  history: Set<Operation>,
): void {
  const { world, random, partitions } = simulation;
  let index = 0;
  const race = (): void => {
    world.after(raceMs, race);
    do index += 1;
    while (!partitions.includes(partitionOf(resavedPrefix + index)));
    const clients = fronts.map((it) => new Client(simulation, it, resavedPrefix + index, history));
    random.pick(clients).set("first");
    const spanMs = random.pick([150, 400, 1_500]);
    for (let call = 0; call < callsOfRace; call += 1) {
      world.after(spanMs * random.next(), () => random.pick(clients).request(`value ${call}`));
    }
    for (const afterMs of readsAfterMs) {
      world.after(spanMs + afterMs, () => random.pick(clients).get(() => undefined));
    }
  };
  race();
}

/** A program that uses one key through the Redis listener of a front. */
class Client {
  readonly #simulation: Simulation;
  readonly #front: Front;
  readonly #key: string;
  readonly #history: Set<Operation>;

  constructor(simulation: Simulation, front: Front, key: string, history: Set<Operation>) {
    this.#simulation = simulation;
    this.#front = front;
    this.#key = key;
    this.#history = history;
  }

  /** A request reads its session, and writes it a little later. */
  request(newValue: string): void {
    const { world, random } = this.#simulation;
    const write = (value: string): void => {
      const roll = random.next();
      if (roll < 0.35) this.set(value);
      else if (roll < 0.6) this.#expire(ttlMs);
      else if (roll < 0.7) this.#expire(random.pick(otherTtlsMs));
      else if (roll < 0.8) this.#touch(random.pick(otherTtlsMs));
      else if (roll < 0.95) this.set(newValue);
      else this.#apply({ type: "delete" }, () => ({ kind: "delete" }));
    };
    this.get((value) => world.after(30 * random.next(), () => write(value ?? newValue)));
  }

  get(onValue: (value: string | null) => void): void {
    const startMs = this.#simulation.world.nowMs;
    const found = (bytes: Uint8Array | undefined): void => {
      const value = bytes === undefined ? null : Buffer.from(bytes).toString();
      this.#record({ kind: "get", value }, startMs, this.#simulation.world.nowMs);
      onValue(value);
    };
    const entry = this.#front.readCache(this.#key);
    if (entry !== undefined) found(entry.value);
    else {
      this.#front.call({ type: "read", key: this.#key }, (result) => {
        if (result.type === "session") found(result.value);
        else if (result.type === "refused") found(undefined);
      });
    }
  }

  set(value: string): void {
    const operation = { type: "set", value: Buffer.from(value), ttlMs } as const;
    this.#apply(operation, () => ({ kind: "put", value, ttlMs }));
  }

  #expire(newTtlMs: number): void {
    this.#apply({ type: "expire", ttlMs: newTtlMs }, touchOf(newTtlMs));
  }

  /** The SDK's touch leaves the key's own TTL as it is. */
  #touch(newTtlMs: number): void {
    this.#send({ type: "touch", key: this.#key, ttlMs: newTtlMs }, touchOf(newTtlMs));
  }

  #apply(operation: RedisOperation, actionOf: (result: RouterResult) => Action): void {
    const change = { operations: [operation], prefixes: [], maxValueBytes: 100 };
    this.#send({ type: "change", key: this.#key, ...change }, actionOf);
  }

  /** The call is in the history while its outcome is unknown. */
  #send(call: Call, actionOf: (result: RouterResult) => Action): void {
    const { world } = this.#simulation;
    const startMs = world.nowMs;
    const open = this.#record(actionOf({ type: "unknown" }), startMs, null);
    this.#front.call(call, (result) => {
      if (result.type === "unknown") return;
      this.#history.delete(open);
      const isFull = result.type === "refused" && result.reason === "full";
      if (result.type === "unavailable" || isFull) return;
      this.#record(actionOf(result), startMs, world.nowMs);
    });
  }

  #record(action: Action, startMs: number, endMs: number | null): Operation {
    const client = this.#front.process.name;
    const operation = { ...action, key: this.#key, client, startMs, endMs };
    this.#history.add(operation);
    return operation;
  }
}

function touchOf(newTtlMs: number): (result: RouterResult) => Action {
  return ({ type }) => ({ kind: "touch", ttlMs: newTtlMs, succeeded: type === "session" });
}
