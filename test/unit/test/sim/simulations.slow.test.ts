import { expect, test } from "vitest";
import { simulations } from "../../../sim/simulations.ts";

test.for(Object.entries(simulations))(
  "the simulation %s has no violation in one seed",
  async ([, { load }]) => {
    const { violation, events } = (await load())(2);
    expect(violation).toBeUndefined();
    expect(events).toBeGreaterThan(0);
  },
);
