import { SeededRandom } from "../support/seeded-random.ts";

/** @returns a source of delays in ms. Most are short, and a few let other calls overtake. */
export function seededDelays(): () => number {
  const random = new SeededRandom(1);
  return () => (random.chance(0.05) ? 10 : 0);
}
