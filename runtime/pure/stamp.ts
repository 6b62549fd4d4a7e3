/**
 * The versions of session entries. A `Stamp` is a timestamp of a hybrid logical clock (HLC).
 *
 * **The problem.** Conditional writes and replicas need a version that grows with every change of
 * an entry. A counter for each entry would start again when the entry is deleted and recreated. The
 * wall clock alone can step back, and two writes can fall into one millisecond.
 *
 * **Format.** A version has 64 bits: 48 for the milliseconds since 1970, then 16 for a counter. It
 * is stored as two 32-bit words, because a JavaScript number has only 53 bits and a BigInt needs an
 * allocation. Versions compare as unsigned integers.
 *
 * **The rule** (`stampAfter`). A writer takes the later of the entry's version and the last
 * version that it issued itself. If the wall clock is ahead of that, the new version is the current
 * time with the counter 0. Otherwise it is that version plus one. A counter that overflows carries
 * into the milliseconds.
 *
 * **Invariants.** A new version is greater than the one that it follows, whatever the clock does,
 * and its time is never behind the writer's clock. Two writers that have not seen each other's
 * changes can issue the same version, so a version does not identify a writer.
 *
 * **Failures.** After a clock has stepped back, versions grow by the counter until the clock
 * catches up. A version from a clock that runs ahead pulls its successors along. Any program of a
 * pod can write any bits to shared memory, so the session table ignores a stored version that no
 * clock can have produced (`isPlausibleMs`).
 *
 * Source: S. Kulkarni et al., "Logical Physical Clocks", 2014.
 */

/** An HLC timestamp. Both words are read as unsigned. @inline */
export interface Stamp {
  readonly low: number;
  readonly high: number;
}

/** Less than every other version. It stands for an absent entry. */
export const noStamp: Stamp = { low: 0, high: 0 };
/** Greater than every other version. As an expected version, it matches any existing entry. */
export const anyStamp: Stamp = { low: -1, high: -1 };

/** @returns a negative number if `one` is earlier, 0 if both are equal, else a positive number. */
export function compareStamps(one: Stamp, other: Stamp): number {
  return (one.high >>> 0) - (other.high >>> 0) || (one.low >>> 0) - (other.low >>> 0);
}

/**
 * Whether the precondition of a conditional write holds.
 * @param found the current version, or `noStamp` if there is no entry.
 */
export function isExpected(found: Stamp, expected: Stamp): boolean {
  return compareStamps(expected, anyStamp) === 0
    ? compareStamps(found, noStamp) !== 0
    : compareStamps(found, expected) === 0;
}

/** The physical part of a version, in ms since 1970. */
export function stampMs({ low, high }: Stamp): number {
  return (high >>> 0) * 65_536 + (low >>> 16);
}

/** How far another process's clock may have been ahead of this one's: 100 years. */
const maxAheadMs = 100 * 365 * 24 * 3_600_000;

/**
 * Whether a time that another process stored can have come from a clock. Any program of the pod can
 * store any number.
 */
export function isPlausibleMs(storedMs: number, nowMs: number): boolean {
  return storedMs >= 0 && storedMs <= nowMs + maxAheadMs;
}

/**
 * The version of a change: at least the current time, and greater than `after` even if the clock
 * has stepped back.
 * @param nowMs since 1970.
 */
export function stampAfter(nowMs: number, after: Stamp): Stamp {
  const high = Math.floor(nowMs / 65_536) | 0;
  const low = ((nowMs % 65_536) << 16) | 0;
  if (compareStamps({ low, high }, after) > 0) return { low, high };
  const next = (after.low + 1) | 0;
  return { low: next, high: next === 0 ? (after.high + 1) | 0 : after.high };
}

export function laterStamp(one: Stamp, other: Stamp): Stamp {
  return compareStamps(one, other) >= 0 ? one : other;
}
