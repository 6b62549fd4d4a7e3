import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { View } from "./membership.ts";
import type { Entry } from "../store/records/index.ts";
import type { RingRequest } from "./messages.ts";

interface Hint {
  readonly entry: Entry;
  readonly view: View;
  /** The owners that have not acknowledged the write. */
  readonly unacknowledged: ReadonlySet<NodeId>;
  readonly dueMs: number;
  readonly expiresAtMs: number;
}

/** A request to be sent again. */
export interface HintedRequest {
  readonly to: NodeId;
  readonly request: RingRequest;
}

const periodMs = 2_000;
/** An owner that is unavailable for longer has most likely restarted. */
const retentionMs = 60_000;
/** Beyond this number of hints, or this size of their values, the oldest are dropped. */
const limits = { hints: 4_096, bytes: 16 * 1_048_576 } as const;

/**
 * Hinted handoff: resends a write that has its quorum to the owners that did not acknowledge it, so
 * that each record soon has all its replicas. Hints are best effort. Anti-entropy repairs what is
 * dropped here.
 */
export class Hints {
  /** By request number, in the order of `dueMs`. */
  readonly #hints = new Map<number, Hint>();
  #bytes = 0;

  /** @param call The number of the request, to which the owners may still respond. */
  add(call: number, hint: Pick<Hint, "entry" | "view" | "unacknowledged">, nowMs: number): void {
    if (hint.unacknowledged.size === 0) return;
    const { entry, view, unacknowledged } = hint;
    this.#put(call, {
      entry,
      view,
      unacknowledged,
      dueMs: nowMs + periodMs,
      expiresAtMs: nowMs + retentionMs,
    });
    if (this.#hints.size <= limits.hints && this.#bytes <= limits.bytes) return;
    for (const first of this.#hints.keys()) {
      if (this.#hints.size <= limits.hints && this.#bytes <= limits.bytes) break;
      this.#remove(first);
    }
  }

  /** Records that an owner has stored the write. */
  acknowledge(call: number, from: NodeId): void {
    const hint = this.#hints.get(call);
    if (hint === undefined) return;
    const unacknowledged = new Set(hint.unacknowledged);
    unacknowledged.delete(from);
    if (unacknowledged.size === 0) this.#remove(call);
    // Updated in place, so that the order stays.
    else this.#hints.set(call, { ...hint, unacknowledged });
  }

  /** The view with which a write was sent. */
  viewOf(call: number): View | undefined {
    return this.#hints.get(call)?.view;
  }

  /** Removes a hint whose owners have changed, and returns its entry to be sent to the new ones. */
  takeOut(call: number): Entry | undefined {
    const hint = this.#hints.get(call);
    this.#remove(call);
    return hint?.entry;
  }

  nextDeadlineMs(): number {
    const [first] = this.#hints.values();
    return first?.dueMs ?? Infinity;
  }

  /** Returns the requests that are due. */
  advance(nowMs: number): readonly HintedRequest[] {
    const requests: HintedRequest[] = [];
    for (const [call, hint] of this.#hints) {
      if (hint.dueMs > nowMs) break;
      this.#remove(call);
      if (hint.expiresAtMs <= nowMs) continue;
      // The value is only copied now, because nearly every hint is acknowledged within
      // milliseconds.
      const entry = withOwnBytes(hint.entry);
      this.#put(call, { ...hint, entry, dueMs: nowMs + periodMs });
      const { view, unacknowledged } = hint;
      for (const to of unacknowledged)
        requests.push({ to, request: { type: "write", call, entry, view } });
    }
    return requests;
  }

  #put(call: number, hint: Hint): void {
    this.#hints.set(call, hint);
    this.#bytes += bytesOf(hint);
  }

  #remove(call: number): void {
    const hint = this.#hints.get(call);
    if (hint === undefined) return;
    this.#hints.delete(call);
    this.#bytes -= bytesOf(hint);
  }
}

/**
 * A small value may be a view that retains 64 KiB of Node's pool, which `limits` does not count.
 */
function withOwnBytes(entry: Entry): Entry {
  const [key, record] = entry;
  const { value } = record;
  if (value === undefined || value.buffer.byteLength <= 2 * value.length) return entry;
  return [key, { ...record, value: new Uint8Array(value) }];
}

function bytesOf({ entry: [, { value }] }: Hint): number {
  return value?.length ?? 0;
}
