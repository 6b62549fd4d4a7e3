/** Makes calls at a rate, or keeps a number of them in flight, and measures them. */
import { setTimeout as delay } from "node:timers/promises";

/** The size of a load. */
export interface Load {
  readonly inFlight: number;
  readonly durationMs: number;
}

/** The result of a load. */
export interface LoadFigures {
  readonly count: number;
  readonly perSecond: number;
  readonly medianMs: number;
}

/** @param call is given 0, 1, 2 … */
export async function measureLoad(
  { inFlight, durationMs }: Load,
  call: (index: number) => Promise<unknown>,
): Promise<LoadFigures> {
  const beganMs = performance.now();
  const tookMs: number[] = [];
  let calls = 0;
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      for (;;) {
        const askedMs = performance.now();
        if (askedMs - beganMs >= durationMs) return;
        await call(calls++);
        tookMs.push(performance.now() - askedMs);
      }
    }),
  );
  const perSecond = (tookMs.length * 1_000) / (performance.now() - beganMs);
  tookMs.sort((left, right) => left - right);
  return {
    count: tookMs.length,
    perSecond,
    medianMs: tookMs[Math.floor(tookMs.length / 2)] ?? Number.NaN,
  };
}

export interface Rate {
  readonly perSecond: number;
  readonly durationMs: number;
}

/**
 * Calls with random gaps, as independent users do, and never waits for an earlier call.
 * @returns the time of each call, ms.
 */
export async function atRate(
  { perSecond, durationMs }: Rate,
  call: (index: number) => Promise<unknown>,
): Promise<number[]> {
  const calls: Promise<number>[] = [];
  const endMs = performance.now() + durationMs;
  const gapMs = (): number => (-1_000 * Math.log(1 - Math.random())) / perSecond;
  for (let dueMs = performance.now(); dueMs < endMs; dueMs += gapMs()) {
    const waitMs = dueMs - performance.now();
    if (waitMs > 0) await delay(waitMs);
    const startMs = performance.now();
    calls.push(call(calls.length).then(() => performance.now() - startMs));
  }
  return Promise.all(calls);
}

/** Calls `call` with 0 … `count` - 1, at most `inFlight` at a time. */
export async function forEachIndex(
  count: number,
  inFlight: number,
  call: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  await Promise.all(
    Array.from({ length: inFlight }, async () => {
      while (next < count) await call(next++);
    }),
  );
}
