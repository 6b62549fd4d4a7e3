/** Checks the hub's responses against the sidecar's code that receives them. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { DesiredDemand } from "../../../../../operator/control/index.ts";
import { ConfigCache } from "../../../../../sidecar/control/protocol/config-cache.ts";
import { testDemand, testPod } from "../control-rig.ts";
import { HubRig, only } from "../hub-rig.ts";

/** A Demand of one of a few contracts: which one, its descriptor set's first character says. */
function demandOf(uid: string, contract: string): DesiredDemand {
  const hash = contract.repeat(64);
  const content = new TextEncoder().encode(contract);
  return testDemand({ uid, descriptorSet: { hash, content } });
}

/** One pod, attached, and what its sidecar holds. */
class Pair {
  readonly #rig = HubRig.leading();
  readonly #pod = this.#rig.assign(testPod());
  readonly #held = new ConfigCache();
  #stream = this.#rig.attach(this.#pod);

  assign(...demands: readonly DesiredDemand[]): void {
    this.#rig.assign(this.#pod, { demands });
  }

  /** Everything that waits is taken over. @returns the cases, in order. */
  read(): (string | undefined)[] {
    return this.#rig.takeAll(this.#stream).map(({ case: kind, value }) => {
      if (kind === "descriptorSet") expect(this.#held.addDescriptorSet(value)).toBe(true);
      if (kind === "configDelta") expect(this.#held.applyConfig(value)).toBe("applied");
      return kind;
    });
  }

  reconnect(): void {
    const { configVersion } = this.#held;
    this.#stream = this.#rig.attach(this.#pod, {
      descriptorSets: this.#held.descriptorSets().map(({ hash }) => hash),
      ...(configVersion && { configVersion }),
    });
  }

  /** Descriptor sets that resources name and the sidecar does not hold. */
  missing(): string[] {
    const held = new Set(this.#held.descriptorSets().map(({ hash }) => hash));
    return this.#held
      .resources()
      .map(({ descriptorSet }) => descriptorSet)
      .filter((hash) => !held.has(hash));
  }
}

test("a descriptor set is sent again when its resource is deleted and recreated", () => {
  const pair = new Pair();
  pair.assign(demandOf("d", "a"));
  pair.read();
  pair.assign();
  pair.read();
  pair.assign(demandOf("e", "a"));
  expect(pair.read()).toEqual(["descriptorSet", "configDelta"]);
  expect(pair.missing()).toEqual([]);
});

test("a descriptor set that stays in use is not sent again", () => {
  const pair = new Pair();
  const kept = demandOf("kept", "a");
  pair.assign(kept, demandOf("going", "a"));
  pair.read();
  pair.assign(kept);
  pair.read();
  pair.assign(kept, demandOf("new", "a"));
  expect(pair.read()).toEqual(["configDelta"]);
});

test("every contract has its descriptor set, in any order of assignments and reads", async () => {
  const contracts = fc.array(fc.constantFrom("a", "b", "c", undefined), { maxLength: 3 });
  const step = fc.oneof(
    contracts.map((chosen) => (pair: Pair) => {
      const demands = chosen.flatMap((it, index) => (it ? [demandOf(`d${index}`, it)] : []));
      pair.assign(...demands);
    }),
    fc.constant((pair: Pair) => void pair.read()),
    fc.constant((pair: Pair) => {
      pair.reconnect();
    }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 20, size: "max" }), (steps) => {
      const pair = new Pair();
      for (const take of steps) {
        take(pair);
        expect(pair.missing()).toEqual([]);
      }
      pair.read();
      expect(pair.missing()).toEqual([]);
    }),
    { numRuns: 200 },
  );
});

test("each renewal of a hold reaches the sidecar, and so does its end", () => {
  const rig = HubRig.leading();
  const cache = new ConfigCache();
  const pod = rig.assign(testPod());
  const stream = rig.attach(pod);
  const holds = [0, 1, 2].map((renewal) => ({ renewal, testedNodes: ["a"] }));
  for (const hold of [...holds, undefined]) {
    rig.assign(pod, { hold });
    cache.applyConfig(only(rig.takeAll(stream), "configDelta"));
    expect(cache.hold).toEqual(hold);
  }
});
