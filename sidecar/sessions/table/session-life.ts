import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import { TableError } from "./table-error.ts";

/** The two timeouts of a session. */
export interface SessionLife {
  /** The idle timeout: the session expires after this time unless it is touched. */
  readonly ttlMs: number;
  /** The absolute timeout, which no touch extends. */
  readonly maxAgeMs: number;
}

/** The timeouts of one write. */
export interface WrittenLife extends SessionLife {
  /** An existing session keeps its TTL, and `ttlMs` only applies to a new one. */
  readonly keepsTtl: boolean;
  /** An existing session keeps its hard expiry, and `maxAgeMs` only applies to a new one. */
  readonly keepsEnd: boolean;
}

export const defaultLife: SessionLife = { ttlMs: 30 * 60_000, maxAgeMs: 24 * 60 * 60_000 };

/**
 * Completes the timeouts of a write. For an absent timeout, an existing session keeps its own, and
 * a new one gets the table's.
 * @param lifetime The table's timeouts.
 * @throws {TableError} `OUT_OF_BOUNDS` if `maxAgeMs` exceeds the table's.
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
