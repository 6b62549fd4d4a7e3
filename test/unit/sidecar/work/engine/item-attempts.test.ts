/** A worker fails every item with the longest error, as often as it may. */
import { expect, test } from "vitest";
import { DemandRig } from "../../../../support/demand-rig.ts";

const error = { code: "€".repeat(512), message: "€".repeat(4_096), retryable: true };

function rig() {
  const demand = new DemandRig({ retry: { maxAttempts: 100 } });
  const provider = demand.provider("worker");
  /** Adds an item, which fails ten times and then waits. @returns its sequence. */
  const failOne = (): number => {
    const sequence = demand.add();
    for (let left = 9; left >= 0; left--) {
      demand.effects.length = 0;
      provider.credit(1);
      const value = { lease: provider.lease(), error, delayMs: left === 0 ? 60_000 : 0 };
      provider.say({ case: "fail", value });
    }
    return sequence;
  };
  const errorsOf = (sequence: number) => demand.queue.record(sequence, demand.nowMs)?.errors ?? [];
  return { demand, failOne, errorsOf };
}

test("errors of open items are bounded, and have room again when the items end", () => {
  const { demand, failOne, errorsOf } = rig();
  const sequences = Array.from({ length: 1_600 }, failOne);
  const texts = sequences.flatMap(errorsOf).map(({ code = "", message }) => code + message);
  expect(2 * texts.join("").length).toBeLessThan(17 * 2 ** 20);
  expect(errorsOf(sequences.at(-1) ?? 0)).toHaveLength(1);
  for (const sequence of sequences) demand.cancel(sequence);
  expect(errorsOf(failOne())).toHaveLength(10);
});

test("while memory is short, an item keeps its last error only", () => {
  const { demand, failOne, errorsOf } = rig();
  demand.handle({ type: "memory", isShort: true, dropBytes: 0 });
  expect(errorsOf(failOne())).toHaveLength(1);
});
