/** The basic types that all pure modules share. */

/** A node's name in its cluster, of at most 63 characters. See node-id.ts. */
export type NodeId = string;

/**
 * Identifies one start of a node: a persisted counter or the start time in ms. The greater of two
 * is the newer.
 */
export type Incarnation = number;

/** A source of random numbers. It is injected, so that a simulation can replay from its seed. */
export interface Random {
  /** @returns a number in [0, 1). */
  next(): number;
}

/** Monotonic time. Only a main file binds it to the real clock. */
export interface Clock {
  /** @returns ms since an arbitrary origin. The value never decreases. */
  nowMs(): number;
}

/**
 * The end of an exhaustive switch: does not compile when a case is missing.
 * @throws {Error} always; reaching it is a bug.
 */
export function assertNever(value: never): never {
  throw new Error(`unreachable: ${JSON.stringify(value)}`);
}

/** The level of the memory alarm. `runtime/process/memory-alarm.ts` says what each one means. */
export type MemoryLevel = "ok" | "high" | "critical";
