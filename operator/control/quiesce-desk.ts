import type { HubInput } from "./hub-messages.ts";
import type { PodRecord } from "./pod-record.ts";
import type { SessionBook } from "./session-book.ts";

/** Numbers the quiesce orders of all pods, and expires those that are not renewed. */
export class QuiesceDesk {
  readonly #book: SessionBook;
  #sequence: bigint;
  /** The pods whose order has not expired. */
  readonly #ordered = new Set<PodRecord>();
  /** A lower bound on the next expiry. It is exact after `expire`, and never late. */
  #nextEndMs = Infinity;

  /** @param firstSequence Orders are numbered from above this value. */
  constructor(book: SessionBook, firstSequence: bigint) {
    this.#book = book;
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
    this.#ordered.add(record);
    this.#nextEndMs = Math.min(this.#nextEndMs, untilMs);
    const session = this.#book.ofPod(podUid);
    if (session !== undefined) this.#book.wake(session);
  }

  /** Forgets a deleted pod. */
  forget(record: PodRecord | undefined): void {
    if (record !== undefined) this.#ordered.delete(record);
  }

  /** When an order may expire. Infinity if none is active. */
  nextDeadlineMs(): number {
    return this.#nextEndMs;
  }

  /** Ends the expired orders. Walks all active orders if one of them may have expired. */
  expire(nowMs: number): void {
    if (nowMs < this.#nextEndMs) return;
    this.#nextEndMs = Infinity;
    for (const record of this.#ordered) {
      const { untilMs } = record.quiesce ?? { untilMs: nowMs };
      if (untilMs > nowMs) this.#nextEndMs = Math.min(this.#nextEndMs, untilMs);
      else this.#end(record, nowMs);
    }
  }

  #end(record: PodRecord, nowMs: number): void {
    this.#ordered.delete(record);
    if (!record.expire(nowMs)) return;
    this.#book.push({ type: "changed", podUid: record.assignment.pod.uid });
  }
}
