/**
 * A store for `@fastify/session`, which the program must install itself.
 * @module spillway/fastify-session
 */
import type { SessionStore } from "@fastify/session";
import { SdkError } from "../index.ts";
import { CallbackStore, type Done, type SpillwayStoreOptions } from "./callback-store.ts";

export type { Done, SpillwayStoreOptions };

type Session = Parameters<SessionStore["set"]>[1];

/** Source: "store" in the README of @fastify/session. */
function generationOf(session: object, id: string): unknown {
  const metadata: unknown = Reflect.get(session, "__fastifySessionMetadata");
  return typeof metadata === "object" && metadata !== null && "generation" in metadata
    ? metadata.generation
    : id;
}

/**
 * The session that a regenerated one is to replace. @fastify/session tells a store nothing of it,
 * but its request has it until the save has succeeded.
 * @returns undefined if this version of the package hides the request.
 */
function predecessorOf(session: object): { readonly session: unknown } | undefined {
  const key = Object.getOwnPropertySymbols(session).find((it) => it.description === "request");
  return key && { session: Reflect.get(Object(Reflect.get(session, key)), "session") };
}

/**
 * Stores the sessions of `@fastify/session` in a table that all processes of the pod share. A
 * session's id there is its `sessionStoreId`.
 * @example
 * import cookie from "@fastify/cookie";
 * import session from "@fastify/session";
 * import fastify from "fastify";
 * import { SpillwayStore } from "spillway/fastify-session";
 *
 * const store = new SpillwayStore({ sessions });
 * await fastify().register(cookie).register(session, { store, secret });
 */
export class SpillwayStore extends CallbackStore<Session> implements SessionStore {
  /** @throws {SdkError} `INVALID_OPTION`. */
  constructor(options: SpillwayStoreOptions<Session>) {
    super(options);
  }

  /**
   * Saves a session that is stored already. The callback gets an error with the code `ENOENT` if it
   * has ended, or another request has regenerated it. So does a regeneration, if the session has
   * lost a tag since the request read it.
   */
  compareAndSet(id: string, expected: string, session: Session, callback: Done): void {
    const matches = (it: object): boolean => generationOf(it, id) === expected;
    const isEnding = !matches(session);
    const predecessor = isEnding ? predecessorOf(session) : { session };
    if (predecessor === undefined) {
      const message =
        "SpillwayStore: this version of @fastify/session does not show which session is " +
        "regenerated, so a sign-out could be undone. Use version 11.2.2, or a later Spillway.";
      process.nextTick(callback, new SdkError("INVALID_OPTION", message));
      return;
    }
    this.setIn({ matches, isEnding, predecessor: predecessor.session }, id, session, callback);
  }
}
