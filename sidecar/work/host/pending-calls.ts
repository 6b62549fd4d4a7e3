import { SequenceMap } from "../../../runtime/pure/collections/sequence-map.ts";
import { type Refusal, refusal } from "../../refusals/refusal.ts";

/** A call ended without a reply, because the caller or the engine is gone, or because of a bug. */
export interface NoReply {
  readonly kind: "gone" | "failed";
}

/**
 * Converts an unsuccessful reply into a refusal.
 * @param gone the refusal to use if the caller or the engine is gone.
 */
export function refusalOf(
  reply: NoReply | { readonly kind: string; readonly refusal?: Refusal },
  gone: Refusal,
): { readonly ok: false; readonly refusal: Refusal } {
  if ("refusal" in reply && reply.refusal !== undefined)
    return { ok: false, refusal: reply.refusal };
  if (reply.kind === "gone") return { ok: false, refusal: gone };
  return refusal("INTERNAL", "The sidecar had an error. Its log says why.");
}

interface PendingCall<Reply> {
  readonly call: number;
  readonly onReply: (reply: Reply | NoReply) => void;
  /** Undefined if the call cannot be aborted. */
  readonly stopListening: (() => void) | undefined;
}

/** A caller that may abort its call before the reply. */
export interface AbortableCaller {
  readonly signal: AbortSignal;
  /** Called if `signal` aborts before the reply, so that the engine can be notified. */
  readonly onAbort: (call: number) => void;
}

/** Numbers the calls into an engine, and routes each reply effect to its caller. */
export class PendingCalls<Reply> {
  readonly #pending = new SequenceMap<PendingCall<Reply>>();
  #lastCall = 0;
  #closed = false;

  /**
   * Registers a call.
   * @param onReply is called exactly once, and immediately if the engine is gone.
   * @returns the number of the call.
   */
  open(onReply: (reply: Reply | NoReply) => void, caller?: AbortableCaller): number {
    this.#lastCall += 1;
    const call = this.#lastCall;
    if (this.#closed) {
      onReply({ kind: "gone" });
      return call;
    }
    const stopListening = caller === undefined ? undefined : this.#listen(call, caller);
    this.#pending.set(call, { call, onReply, stopListening });
    return call;
  }

  /** @returns false if the call is no longer pending. */
  resolve(call: number, reply: Reply | NoReply): boolean {
    const pending = this.#pending.get(call);
    if (pending === undefined) return false;
    this.#pending.delete(call);
    pending.stopListening?.();
    pending.onReply(reply);
    return true;
  }

  /** Ends all pending calls, and all later ones, because the engine is gone. */
  closeAll(): void {
    this.#closed = true;
    for (const { call } of [...this.#pending.values()]) this.resolve(call, { kind: "gone" });
  }

  #listen(call: number, { signal, onAbort }: AbortableCaller): () => void {
    const gone = (): void => {
      if (this.resolve(call, { kind: "gone" })) onAbort(call);
    };
    // Deferred, so that the engine gets the call before its cancellation.
    if (signal.aborted) queueMicrotask(gone);
    else signal.addEventListener("abort", gone, { once: true });
    return () => {
      signal.removeEventListener("abort", gone);
    };
  }
}
