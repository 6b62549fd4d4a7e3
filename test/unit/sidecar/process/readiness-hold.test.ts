import { expect, test } from "vitest";
import { silentLogger } from "../../../../runtime/index.ts";
import { maxHoldMs, ReadinessHold } from "../../../../sidecar/process/readiness-hold.ts";
import { FakeTime } from "../../../support/fake-time.ts";

test("a hold ends after 10 minutes, however often the operator repeats it", async () => {
  const time = new FakeTime();
  const hold = new ReadinessHold({ timers: time, logger: silentLogger });
  hold.configured(true);
  await time.elapse(maxHoldMs - 1);
  hold.configured(true);
  expect(hold.isReleased).toBe(false);
  await time.elapse(1);
  hold.configured(true);
  expect(hold.isReleased).toBe(true);
});
