import { expect, test } from "vitest";
import { GracePeriod } from "../../../../sidecar/node/grace-period.ts";
import { FakeTime } from "../../../support/fake-time.ts";

/** @returns when a wait that begins after 100 s ends, if the node never drains. */
async function endOfWaitMs(before: (grace: GracePeriod) => void): Promise<number> {
  const time = new FakeTime();
  const startMs = time.nowMs();
  const grace = new GracePeriod(298_000, { clock: time, timers: time });
  before(grace);
  await time.elapse(100_000);
  const ended = grace.waitFor(new Promise(() => {})).then(() => time.nowMs() - startMs);
  await time.elapse(400_000);
  return ended;
}

test("the grace period counts from the preStop hook, and not from the later SIGTERM", async () => {
  expect(await endOfWaitMs((grace) => grace.begin(0))).toBe(298_000);
});

test("the time that the hook took to start is a part of the grace period", async () => {
  expect(await endOfWaitMs((grace) => grace.begin(3_000))).toBe(295_000);
});

test("an earlier drain by hand does not shorten the grace period", async () => {
  expect(await endOfWaitMs((grace) => void grace.waitFor(Promise.resolve()))).toBe(398_000);
});
