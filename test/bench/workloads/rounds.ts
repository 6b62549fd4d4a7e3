import { Figures } from "../sessions/part.ts";

/** `small` only shows that the benchmark runs. `share` scales counts and durations. */
export const plans = {
  small: { warmRounds: 0, rounds: 1, share: 0.1 },
  real: { warmRounds: 2, rounds: 5, share: 1 },
};

export type Plan = (typeof plans)["real"];

/** A sidecar needs up to half as much CPU again until it has had load for this long. */
export function warmUpMs({ share }: Plan): number {
  return share * 40_000;
}

/** Lets the systems take turns. The figures of the warm-up are dropped. */
export async function inRounds<System>(
  { warmRounds, rounds }: Plan,
  figures: Figures,
  systems: readonly System[],
  measure: (system: System, figures: Figures) => Promise<void>,
): Promise<void> {
  for (let round = -warmRounds; round < rounds; round += 1) {
    for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
      await measure(system, round < 0 ? new Figures() : figures);
    }
  }
}
