/** Calls kept under way for a while, and what came of them. */

/** What is wanted. */
export interface Load {
  readonly inFlight: number;
  readonly durationMs: number;
}

/** What came of it. */
export interface LoadFigures {
  readonly count: number;
  readonly perSecond: number;
  readonly medianMs: number;
}

/** One way in which a program stores sessions. */
export interface SessionClient {
  /** The sidecars or servers behind it. */
  readonly serverPids: readonly number[];
  /** Resolves when a second replica has the session. */
  set(id: string, value: Buffer): Promise<unknown>;
  /** Resolves to undefined when there is no such session. */
  get(id: string): Promise<Buffer | undefined>;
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
