/**
 * Writes that count already, for owners that did not answer: they are told again, so that every
 * session is soon on as many nodes as it should be. What is dropped here is brought by the next
 * read, or by the copying of every few minutes.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { View } from "./knowledge.ts";
import type { Entry, Request } from "./messages.ts";

interface Hint {
  readonly entry: Entry;
  readonly view: View;
  /** Owners that have not answered. */
  readonly silent: ReadonlySet<NodeId>;
  readonly dueMs: number;
  readonly endsAtMs: number;
}

/** A request to be sent again. */
export interface HintedRequest {
  readonly to: NodeId;
  readonly request: Request;
}

const periodMs = 2_000;
/** An owner that is away for longer has most likely started anew. */
const keptMs = 60_000;
/** Beyond either the oldest ones are dropped: how many, and bytes of their values. */
const most = { hints: 4_096, bytes: 16 * 1_048_576 } as const;

/** See the head of the file. */
export class Hints {
  /** By the number of the request, in the order of `dueMs`. */
  readonly #hints = new Map<number, Hint>();
  #bytes = 0;

  /** @param call number of the request, which the owners may answer still. */
  add(call: number, hint: Pick<Hint, "entry" | "view" | "silent">, nowMs: number): void {
    if (hint.silent.size === 0) return;
    const { entry, view, silent } = hint;
    this.#put(call, { entry, view, silent, dueMs: nowMs + periodMs, endsAtMs: nowMs + keptMs });
    if (this.#hints.size <= most.hints && this.#bytes <= most.bytes) return;
    for (const first of this.#hints.keys()) {
      if (this.#hints.size <= most.hints && this.#bytes <= most.bytes) break;
      this.#take(first);
    }
  }

  /** An owner has it. */
  answered(call: number, from: NodeId): void {
    const hint = this.#hints.get(call);
    if (hint === undefined) return;
    const silent = new Set(hint.silent);
    silent.delete(from);
    if (silent.size === 0) this.#take(call);
    // In its place: the order stays.
    else this.#hints.set(call, { ...hint, silent });
  }

  /** What a write was based on. */
  viewOf(call: number): View | undefined {
    return this.#hints.get(call)?.view;
  }

  /** Forgets a write whose owners changed. @returns it, to be sent to the new ones. */
  takeOut(call: number): Entry | undefined {
    const hint = this.#hints.get(call);
    this.#take(call);
    return hint?.entry;
  }

  nextDeadlineMs(): number {
    const [first] = this.#hints.values();
    return first?.dueMs ?? Infinity;
  }

  /** @returns what is to be told now. */
  advance(nowMs: number): readonly HintedRequest[] {
    const requests: HintedRequest[] = [];
    for (const [call, hint] of this.#hints) {
      if (hint.dueMs > nowMs) break;
      this.#take(call);
      if (hint.endsAtMs <= nowMs) continue;
      // Not before now: nearly every hint is confirmed within milliseconds.
      const entry = withOwnBytes(hint.entry);
      this.#put(call, { ...hint, entry, dueMs: nowMs + periodMs });
      const { view, silent } = hint;
      for (const to of silent) requests.push({ to, request: { type: "write", call, entry, view } });
    }
    return requests;
  }

  #put(call: number, hint: Hint): void {
    this.#hints.set(call, hint);
    this.#bytes += bytesOf(hint);
  }

  #take(call: number): void {
    const hint = this.#hints.get(call);
    if (hint === undefined) return;
    this.#hints.delete(call);
    this.#bytes -= bytesOf(hint);
  }
}

/** A small value may be a view that keeps 64 KiB of Node's pool, which `most` does not count. */
function withOwnBytes(entry: Entry): Entry {
  const [key, record] = entry;
  const { value } = record;
  if (value === undefined || value.buffer.byteLength <= 2 * value.length) return entry;
  return [key, { ...record, value: new Uint8Array(value) }];
}

function bytesOf({ entry: [, { value }] }: Hint): number {
  return value?.length ?? 0;
}
