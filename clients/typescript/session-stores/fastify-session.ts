/**
 * `spillway/fastify-session`: a store for @fastify/session. It imports only that package's types.
 */
import type { SessionStore } from "@fastify/session";
import { CallbackStore, type Done } from "./callback-store.ts";

export type { SpillwayStoreOptions } from "./callback-store.ts";

type Session = Parameters<SessionStore["set"]>[1];

/** Source: "store" in the README of @fastify/session. */
function generationOf(session: object, id: string): unknown {
  const metadata: unknown = Reflect.get(session, "__fastifySessionMetadata");
  return typeof metadata === "object" && metadata !== null && "generation" in metadata
    ? metadata.generation
    : id;
}

/**
 * Stores the sessions of @fastify/session in a table that all processes of the pod share. A
 * session's id there is its `sessionStoreId`.
 */
export class SpillwayStore extends CallbackStore<Session> implements SessionStore {
  /**
   * Saves a session that is stored already. The callback gets an error with the code `ENOENT` if it
   * has ended, or another request has regenerated it.
   */
  compareAndSet(id: string, expected: string, session: Session, callback: Done): void {
    const matches = (it: object): boolean => generationOf(it, id) === expected;
    this.setIn({ matches, isEnding: !matches(session) }, id, session, callback);
  }
}
