/** How long sessions live: what holds for their table, and what a write says of one. */
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { TableError } from "./table-error.ts";

/** How long a session lives. */
export interface SessionLife {
  /** Ends after this unless it is touched, ms. */
  readonly ttlMs: number;
  /** Ends after this, touched or not, ms. */
  readonly maxAgeMs: number;
}

/** The life of a session as it is written. */
export interface WrittenLife extends SessionLife {
  /** One that is in its place gives it its ttl: `ttlMs` is for those that are new. */
  readonly keepsTtl: boolean;
  /** One that is in its place gives it its end: `maxAgeMs` is for those that are new. */
  readonly keepsEnd: boolean;
}

/** Where nobody says another. */
export const defaultLife: SessionLife = { ttlMs: 30 * 60_000, maxAgeMs: 24 * 60 * 60_000 };

/**
 * What a write says of a session's life, made complete.
 * @param asked what is absent is as `life` has it. A session that is there keeps its ttl and end.
 * @param life of the sessions of its table.
 * @throws {TableError} `OUT_OF_BOUNDS`: it would live longer than any of them may.
 */
export function lifeToWrite(
  { ttlMs, maxAgeMs }: Partial<SessionLife>,
  life: SessionLife,
): WrittenLife {
  if (maxAgeMs !== undefined && maxAgeMs > life.maxAgeMs) {
    throw new TableError(
      "OUT_OF_BOUNDS",
      `maxAge is ${formatDurationMs(maxAgeMs)}, but sessions of this table may last at most ` +
        `${formatDurationMs(life.maxAgeMs)}. Use less`,
    );
  }
  return {
    ttlMs: ttlMs ?? life.ttlMs,
    maxAgeMs: maxAgeMs ?? life.maxAgeMs,
    keepsTtl: ttlMs === undefined,
    keepsEnd: maxAgeMs === undefined,
  };
}
