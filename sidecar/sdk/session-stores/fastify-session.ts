/**
 * `spillway/fastify-session`: a store for @fastify/session. It imports only that package's types.
 */
import type { SessionStore } from "@fastify/session";
import { CallbackStore } from "./callback-store.ts";

export type { SpillwayStoreOptions } from "./callback-store.ts";

/** Stores the sessions of @fastify/session in a table that all processes of the pod share. */
export class SpillwayStore
  extends CallbackStore<Parameters<SessionStore["set"]>[1]>
  implements SessionStore {}
