import type { HubInput } from "./hub-messages.ts";
import type { PodRecord } from "./pod-record.ts";
import type { AttachmentRegistry } from "./attachment-registry.ts";

/** Numbers the quiesce orders of all pods, and expires those that are not renewed. */
export class QuiesceTracker {
  readonly #registry: AttachmentRegistry;
  #sequence: bigint;
  /** The pods whose order has not expired. */
  readonly #active = new Set<PodRecord>();
  /** A lower bound on the next expiry. It is exact after `expire`, and never late. */
  #nextExpiryMs = Infinity;

  /** @param firstSequence Orders are numbered from above this value. */
  constructor(registry: AttachmentRegistry, firstSequence: bigint) {
    this.#registry = registry;
    this.#sequence = firstSequence;
  }

  /** Replaces a pod's order. Does nothing if the pod is not assigned. */
  order(
    record: PodRecord | undefined,
    { podUid, capabilityUids, ttlMs }: Extract<HubInput, { type: "quiesce" }>,
    nowMs: number,
  ): void {
    if (record === undefined) return;
    if (capabilityUids.length === 0 && record.quiesce === undefined) return;
    this.#sequence += 1n;
    const untilMs = nowMs + ttlMs;
    record.order({ sequence: this.#sequence, uids: new Set(capabilityUids), untilMs });
    this.#active.add(record);
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, untilMs);
    const attachment = this.#registry.ofPod(podUid);
    if (attachment !== undefined) this.#registry.wake(attachment);
  }

  /** Forgets a deleted pod. */
  forget(record: PodRecord | undefined): void {
    if (record !== undefined) this.#active.delete(record);
  }

  /** When an order may expire. Infinity if none is active. */
  nextDeadlineMs(): number {
    return this.#nextExpiryMs;
  }

  /** Ends the expired orders. Walks all active orders if one of them may have expired. */
  expire(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return;
    this.#nextExpiryMs = Infinity;
    for (const record of this.#active) {
      const { untilMs } = record.quiesce ?? { untilMs: nowMs };
      if (untilMs > nowMs) this.#nextExpiryMs = Math.min(this.#nextExpiryMs, untilMs);
      else this.#end(record, nowMs);
    }
  }

  #end(record: PodRecord, nowMs: number): void {
    this.#active.delete(record);
    if (!record.expire(nowMs)) return;
    this.#registry.push({ type: "changed", podUid: record.assignment.pod.uid });
  }
}
