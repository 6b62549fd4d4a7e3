/**
 * Checks repeated adds: none is duplicated, no acknowledged add is lost, and those of one
 * connection and one tenant reach the queue in order. It uses only what producers and workers see.
 * Each job's request identifies its add.
 */
import type { PulledJob } from "../../../sidecar/work/worker/capability-events.ts";
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import { requestOf } from "../work/job-behaviour.ts";
import { Violation } from "../work/observed.ts";
import type { SimNode } from "../work/sim-node.ts";
import type { WorkLog } from "../work/worker-app.ts";

interface Sender {
  readonly connection: object;
  readonly tenant: string | undefined;
}

/** Knows the job id of every add. */
export class OneJob implements WorkLog {
  /** Repeats that got the job id of their first add. */
  found = 0;
  readonly #ids = new Map<number, string>();
  readonly #acknowledged = new Set<string>();
  readonly #begun = new Set<string>();
  /** By connection and tenant: the last add that created a job. */
  readonly #lastCreated = new WeakMap<object, Map<string | undefined, number>>();
  #adds = 0;

  get adds(): number {
    return this.#adds;
  }

  /** @returns the request of a new add. */
  newRequest(isSlow: boolean): Uint8Array {
    this.#adds += 1;
    const request = requestOf(isSlow ? "slow" : "quick", 5);
    new DataView(request.buffer).setUint32(1, this.#adds);
    return request;
  }

  /** A queue has replied, whether or not the producer will hear it. */
  replied({ connection, tenant }: Sender, request: Uint8Array, reply: DemandReply): void {
    const add = addOf(request);
    if (reply.kind !== "added") {
      const id = this.#ids.get(add);
      if (id === undefined) return;
      throw new Violation("one-job", `add ${add} was refused, although it is ${id}`);
    }
    this.#saw(add, reply.id);
    this.#acknowledged.add(reply.id);
    if (!reply.created) {
      this.found += 1;
      return;
    }
    const byTenant = this.#lastCreated.get(connection) ?? new Map<string | undefined, number>();
    const last = byTenant.get(tenant) ?? 0;
    if (add < last) throw new Violation("add-order", `add ${last} has overtaken add ${add}`);
    this.#lastCreated.set(connection, byTenant.set(tenant, add));
  }

  began(_node: SimNode, { id, request }: PulledJob): void {
    this.#saw(addOf(request), id);
    this.#begun.add(id);
  }

  ended(): void {
    // Only the beginning of the work counts.
  }

  /** Job ids of acknowledged adds that no worker has seen. */
  open(): readonly string[] {
    return [...this.#acknowledged].filter((id) => !this.#begun.has(id));
  }

  #saw(add: number, id: string): void {
    const first = this.#ids.get(add) ?? id;
    if (first !== id) throw new Violation("one-job", `add ${add} is ${first} and ${id}`);
    this.#ids.set(add, id);
  }
}

function addOf(request: Uint8Array): number {
  return new DataView(request.buffer, request.byteOffset).getUint32(1);
}
