/** Makes the disk, the `QueuePod` and the queues of one `DemandHost`. */
import { nextCronEpochMs } from "../../../runtime/calendar.ts";
import { compareContracts } from "../../contract/contract-difference.ts";
import type { Term } from "../../terms/queue-term.ts";
import type { DemandComponents } from "../core/ports.ts";
import type { Tickets } from "../core/ticket.ts";
import { type DemandOptions, isOneQueue } from "../items/demand-options.ts";
import { DemandQueue } from "../queue/demand-queue.ts";
import { QueuePod, type QueuePodComponents, type StoredReplica } from "../replication/index.ts";
import { validatePayload } from "./contracts.ts";
import type { HostComponents } from "./host-components.ts";
import { LogSlots } from "./log-slots.ts";
import type { PreparedDemand } from "./work-options.ts";

/** The parts of a pod that its host supplies. */
interface HostParts extends Required<Pick<QueuePodComponents, "createQueue" | "memory">> {
  readonly terms: () => readonly Term[];
}

/** What differs for the queue of a window. */
export interface QueueParts extends Pick<DemandComponents, "tickets" | "scheduledTicket"> {
  readonly options: DemandOptions;
}

export class QueueFactory {
  readonly #components: HostComponents;
  readonly #prepared: () => PreparedDemand;
  readonly #isReplicated: boolean;
  #pod: QueuePod | undefined;
  #issuer: { readonly queueId: number; readonly tickets: Tickets } | undefined;

  /** @param prepared returns the Demand's current configuration. */
  constructor(components: HostComponents, prepared: () => PreparedDemand) {
    this.#components = components;
    this.#prepared = prepared;
    this.#isReplicated = isOneQueue(prepared().options);
  }

  /** The issuer of tickets for the queue of the pod's term. */
  get tickets(): Tickets {
    const queueId = this.#pod?.term?.queueId ?? 0;
    if (this.#issuer?.queueId !== queueId) {
      const tickets = this.#components.tickets.of(this.#prepared().name, queueId);
      this.#issuer = { queueId, tickets };
    }
    return this.#issuer.tickets;
  }

  openDisk(): LogSlots | undefined {
    const { openStore, isPersistent = false } = this.#components;
    const { name, options } = this.#prepared();
    const { durability, dedicated } = options.queue;
    // The producers of a dedicated queue are never sent a replica, and usually have no claim.
    const hasDisk = durability === "disk" || (dedicated?.storage !== undefined && isPersistent);
    const store = hasDisk ? openStore?.() : undefined;
    const uid = (): string => this.#prepared().uid ?? "";
    const demand = { name, uid, isGroupOfOne: !this.#isReplicated };
    return store && new LogSlots(demand, { ...this.#components, store });
  }

  createPod({ terms, ...parts }: HostParts, stored: StoredReplica | undefined): QueuePod {
    const { self, random } = this.#components;
    const tickets = (): Tickets => this.tickets;
    const components = {
      self: { nodeId: self.nodeId, incarnation: self.incarnation },
      random,
      isGroupOfOne: !this.#isReplicated,
      spread: { demand: this.#prepared().name, terms },
      options: () => this.#prepared().options,
      ...parts,
      get tickets() {
        return tickets();
      },
    };
    this.#pod = new QueuePod(components, stored);
    return this.#pod;
  }

  createQueue(queueId: number, parts?: QueueParts): DemandQueue {
    const { name, contract } = this.#prepared();
    const { options, ...own } = parts ?? {
      options: this.#prepared().options,
      tickets: this.tickets,
    };
    const { self, random, wallClock } = this.#components;
    const calendar = { nowEpochMs: () => wallClock.nowEpochMs(), nextEpochMs: nextCronEpochMs };
    // Read on each call, because the contract of a running Demand can change.
    const resolved = () => this.#prepared().contract.resolved;
    return new DemandQueue(
      { name, contract: contract.work, options },
      {
        self,
        random,
        ...own,
        ...(this.#isReplicated && { queueId }),
        // The stand-in runs no schedules.
        ...(queueId > 0 && { calendar }),
        results: { check: (result) => validatePayload(resolved().response, result) },
        compareContracts,
        digestOf: (request) => resolved().request.digest(request),
      },
    );
  }
}
