/** Events for this process's changes to sessions. tier-events.ts covers changes by any pod. */
import type { RemovalReason } from "../../../sidecar/sessions/table/index.ts";
import { emitNodeWarning } from "../warning.ts";

/** `arrive`: the session is new. The others say why it was removed. */
export type SessionEvent = "arrive" | "evict" | "expire" | "delete" | "revoke";

/** A session by its id, or `{ tag }` if all sessions with this tag were revoked. */
export type SessionSubject = { readonly id: string } | { readonly tag: string };

/** Called after a change of the table. If it throws, the first error is reported as a warning. */
export type SessionListener = (subject: SessionSubject) => void;

/** The event for each reason of removal. A replaced entry has none. */
const events: Readonly<Record<RemovalReason, SessionEvent | undefined>> = {
  evict: "evict",
  expire: "expire",
  delete: "delete",
  revoke: "revoke",
  replace: undefined,
};

/** The event of a removal, if it has one. */
export function eventOfRemoval(reason: RemovalReason): SessionEvent | undefined {
  return events[reason];
}

/** The listeners of one SessionCacheManager for one scope. */
export class Listeners<Event extends string, Subject> {
  readonly #listeners = new Map<Event, Set<(subject: Subject) => void>>();
  readonly #failed = new WeakSet<(subject: Subject) => void>();

  /** @returns an idempotent function that removes the listener. */
  add(event: Event, listener: (subject: Subject) => void): () => void {
    const all = this.#listeners.get(event) ?? new Set();
    this.#listeners.set(event, all.add(listener));
    return () => {
      all.delete(listener);
    };
  }

  get hasListeners(): boolean {
    return [...this.#listeners.values()].some((all) => all.size > 0);
  }

  /** @param only The other listeners of the event are left out. */
  emit(event: Event, subject: Subject, only?: (subject: Subject) => void): void {
    for (const listener of this.#listeners.get(event) ?? []) {
      if (only !== undefined && listener !== only) continue;
      // The listener runs synchronously. The promise catches both exceptions and rejections.
      const called = new Promise<void>((resolve) => {
        resolve(listener(subject));
      });
      called.catch((cause: unknown) => {
        this.#warn(event, listener, cause);
      });
    }
  }

  #warn(event: Event, listener: (subject: Subject) => void, cause: unknown): void {
    if (this.#failed.has(listener)) return;
    this.#failed.add(listener);
    const message = `sessions: a listener of "${event}" threw an error. Further errors of it are not reported`;
    emitNodeWarning({ code: "HANDLER_FAILED", message, cause });
  }
}
