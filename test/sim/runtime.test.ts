/**
 * Runs the simulations of operator/kubernetes, and breaks each engine on purpose to prove that the
 * checkers notice. A failed run prints its seed, which reproduces it.
 */
import { describe, expect, it } from "vitest";
import { SeededRandom } from "../support/seeded-random.ts";
import { type ElectionBreak, ElectionWorld } from "./runtime/election-world.ts";
import { type ListWatchBreak, ListWatchWorld } from "./runtime/list-watch-world.ts";

const seeds = Array.from({ length: 60 }, (_, at) => at + 1);

function listWatch(seed: number, brokenBy?: ListWatchBreak): string[] {
  const world = new ListWatchWorld(new SeededRandom(seed), brokenBy);
  world.run(300_000);
  return world.violations.map((violation) => `seed ${seed}: ${violation}`);
}

function election(seed: number, brokenBy?: ElectionBreak): string[] {
  const world = new ElectionWorld(new SeededRandom(seed), brokenBy);
  world.run(600_000);
  return world.violations.map((violation) => `seed ${seed}: ${violation}`);
}

describe("a list-watch against a failing API server", () => {
  it("converges on the collection, never goes back in time, and causes no request storm", () => {
    expect(seeds.flatMap((seed) => listWatch(seed).slice(0, 1))).toEqual([]);
  });

  it.each<ListWatchBreak>(["keepsDeleted", "hearsLateStreams", "waitsForSilence"])(
    "fails the checker when it is deliberately broken: %s",
    (brokenBy) => {
      expect(seeds.flatMap((seed) => listWatch(seed, brokenBy))).not.toEqual([]);
    },
  );
});

describe("leader election among hosts that stop and sleep", () => {
  it("never has two leaders that may write, and ends with one leader", () => {
    expect(seeds.flatMap((seed) => election(seed).slice(0, 1))).toEqual([]);
  });

  it("changes the leader often enough for the simulation to be meaningful", () => {
    const world = new ElectionWorld(new SeededRandom(1));
    world.run(600_000);
    expect(world.electedCount).toBeGreaterThan(10);
  });

  it.each<ElectionBreak>(["holdsForEver", "ignoresSleep"])(
    "fails the checker when it is deliberately broken: %s",
    (brokenBy) => {
      expect(seeds.flatMap((seed) => election(seed, brokenBy))).not.toEqual([]);
    },
  );
});
