import { expect, test } from "vitest";
import { MemoryMonitor, type MemorySample } from "../../../../runtime/process/memory-alarm.ts";
import { FakeTime } from "../../../support/fake-time.ts";

const limitBytes = 500_000_000;

function rig({ collectMs = 0, idleUntilMs = 0 } = {}) {
  const time = new FakeTime();
  const startMs = time.nowMs();
  const used = { live: 0.1, garbage: 0, collections: 0 };
  const read = () => ({ share: used.live + used.garbage, limitBytes, heapLimitBytes: limitBytes });
  const clock = { nowMs: () => time.nowMs() + used.collections * collectMs };
  const collect = (): void => {
    used.garbage = 0;
    used.collections += 1;
  };
  const activeMs = () => Math.max(0, time.nowMs() - startMs - idleUntilMs);
  const memory = new MemoryMonitor({ clock, activeMs, timers: time, read, collect });
  const looks: MemorySample[] = [];
  memory.listen((look) => looks.push(look));
  return { time, clock, used, memory, looks };
}

test("garbage is collected only near the limit, and does not raise the memory level", async () => {
  const { time, used, looks } = rig();
  used.garbage = 0.5;
  await time.elapse(5_000);
  expect(used.collections).toBe(0);
  used.garbage = 0.8;
  await time.elapse(5_000);
  expect(used.collections).toBe(1);
  expect(looks.filter(({ level }) => level !== "ok")).toEqual([]);
});

test("garbage is collected before a large step, if that might not fit", () => {
  const { used, memory } = rig();
  used.garbage = 0.4;
  memory.makeRoom(0.2 * limitBytes);
  expect(used.collections).toBe(0);
  memory.makeRoom(0.3 * limitBytes);
  expect(used.collections).toBe(1);
});

test("memory that fills at 1 GB/s is reported as high before it runs out", async () => {
  const { time, used, looks } = rig();
  while (looks.at(-1)?.level !== "high" && used.live < 1) {
    used.live += 1_000_000 / limitBytes;
    await time.elapse(1);
  }
  expect(used.live).toBeLessThan(0.7);
});

test("freed memory is detected even if usage does not grow", async () => {
  const { time, used, looks } = rig();
  used.live = 0.8;
  await time.elapse(2_000);
  Object.assign(used, { live: 0.1, garbage: 0.7 });
  await time.elapse(1_100);
  expect(looks.at(-1)?.level).toBe("ok");
});

test("under sustained memory pressure, collections take little time and each reports the excess", async () => {
  const { time, used, looks } = rig({ collectMs: 300 });
  used.live = 0.8;
  await time.elapse(60_000);
  expect(used.collections * 300).toBeLessThan(60_000 / 15);
  expect(looks.filter(({ excessBytes }) => excessBytes > 0)).toHaveLength(used.collections);
});

test("a client that creates garbage cannot keep the process busy with collections", async () => {
  const { time, clock, used, memory } = rig({ collectMs: 300 });
  used.live = 0.62;
  while (clock.nowMs() < 60_000) {
    used.garbage += 0.001;
    await time.elapse(10);
    expect(memory.level).not.toBe("critical");
  }
  expect(used.collections * 300).toBeLessThan(60_000 / 3);
});

test("memory that a collection does not free is reported as high, then critical", async () => {
  const { time, used, memory } = rig();
  const levels = [];
  for (const live of [0.6, 0.7, 0.8, 0.7, 0.6]) {
    used.live = live;
    await time.elapse(2_000);
    levels.push(memory.level);
  }
  expect(levels).toEqual(["ok", "high", "critical", "high", "ok"]);
});

test("an idle process is sampled rarely, and a sudden burst is still reported in time", async () => {
  const { time, used, looks } = rig({ idleUntilMs: 20_050 });
  await time.elapse(20_050);
  expect(looks.length).toBeLessThanOrEqual(10);
  while (looks.at(-1)?.level !== "high" && used.live < 1) {
    used.live += 1_000_000 / limitBytes;
    await time.elapse(1);
  }
  expect(used.live).toBeLessThan(0.7);
});
