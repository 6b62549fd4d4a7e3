/** The charges of all Demands of a node, and their limit. core/memory-charge.ts explains them. */
import { type MemoryLimits, thresholds } from "../../../runtime/process/memory-alarm.ts";
import { addCharges, type Charge, noCharge, type PodMemory } from "../core/memory-charge.ts";
import { mayNeedEviction } from "../jobs/memory-pressure.ts";
import { FillBudget } from "../replication/index.ts";
import type { HostComponents } from "./host-components.ts";

/**
 * A busy sidecar takes this much without its queues. Of the heap's limit, most of it is the young
 * generation.
 */
const baseBytes = { total: 80 * 1_048_576, heap: 64 * 1_048_576 } as const;

/** The rest is for garbage. */
const heapShare = 0.9;

/** Queues get at least this share of a limit that is too small for the base. */
const minShare = 1 / 8;

/** It is reached before the memory alarm goes off, unless something else takes much memory. */
export function chargeLimit({ limitBytes, heapLimitBytes }: MemoryLimits): Charge {
  const totalBytes = thresholds.high * limitBytes - baseBytes.total;
  const heapBytes = heapShare * (heapLimitBytes - baseBytes.heap);
  return {
    ...noCharge,
    totalBytes: Math.floor(Math.max(totalBytes, minShare * limitBytes)),
    heapBytes: Math.floor(Math.max(heapBytes, minShare * heapLimitBytes)),
  };
}

export class MemoryLedger {
  /** It limits the records that are on their way to new backups, which no charge includes. */
  readonly fillBudget = new FillBudget();
  readonly #components: Pick<HostComponents, "self" | "memory">;
  readonly #charges = new Map<string, Charge>();
  #sum = noCharge;

  constructor(components: Pick<HostComponents, "self" | "memory">) {
    this.#components = components;
  }

  set(demand: string, charge: Charge): void {
    this.#sum = addCharges(this.#beside(demand), charge);
    this.#charges.set(demand, charge);
  }

  delete(demand: string): void {
    this.#sum = this.#beside(demand);
    this.#charges.delete(demand);
  }

  /** Whether outcomes or expendable records may have to give way in this node. */
  get mayNeedEviction(): boolean {
    const memory = this.memoryFor("");
    return memory !== undefined && mayNeedEviction(memory);
  }

  /** Undefined for an embedded node, which does not know how much its program needs. */
  memoryFor(demand: string): (PodMemory & { readonly isCritical: boolean }) | undefined {
    const { self, memory } = this.#components;
    if (memory === undefined) return undefined;
    const limit = chargeLimit(memory.limits);
    const others = this.#beside(demand);
    return { nodeId: self.nodeId, limit, others, isCritical: memory.level === "critical" };
  }

  #beside(demand: string): Charge {
    return addCharges(this.#sum, this.#charges.get(demand) ?? noCharge, -1);
  }
}
