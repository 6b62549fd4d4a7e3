import { expect, test } from "vitest";
import { silentLogger } from "../../../../runtime/index.ts";
import { maxHoldMs, ReadinessHold } from "../../../../sidecar/process/readiness-hold.ts";
import { FakeTime } from "../../../support/fake-time.ts";

function rig() {
  const time = new FakeTime();
  const wanted = [] as string[][];
  const connectTo = (nodeIds: ReadonlySet<string>) => void wanted.push([...nodeIds]);
  const hold = new ReadinessHold({ timers: time, logger: silentLogger, connectTo });
  return { time, wanted, hold };
}

test.each([[[0]], [[1, 2, 3]]])(
  "a hold ends 10 minutes after its start or its last renewal, whatever is repeated: %j",
  async (renewals) => {
    const { time, hold } = rig();
    for (const renewal of renewals) {
      hold.configured({ renewal, testedNodes: [] });
      await time.elapse(maxHoldMs - 1);
      hold.configured({ renewal: 0, testedNodes: [] });
      hold.configured({ renewal, testedNodes: [] });
    }
    expect(hold.isReleased).toBe(false);
    await time.elapse(1);
    hold.configured({ renewal: 9, testedNodes: [] });
    expect(hold.isReleased).toBe(true);
  },
);

test("a held sidecar keeps each tested connection until it is released", () => {
  const { wanted, hold } = rig();
  hold.configured({ renewal: 0, testedNodes: ["a"] });
  hold.configured({ renewal: 0, testedNodes: ["b"] });
  hold.configured(undefined);
  expect(wanted).toEqual([["a"], ["a", "b"], []]);
});
