import { expect, test } from "vitest";
import { heapPolicy } from "../../../../runtime/process/heap-policy.ts";

function rig() {
  const state = { nowMs: 0, cpuMs: 0, bytes: 100e6, share: 0.2, mode: "neither", trims: 0 };
  const sample = heapPolicy({
    clock: { nowMs: () => state.nowMs },
    cpuMs: () => state.cpuMs,
    residentBytes: () => state.bytes,
    setMode: (mode) => (state.mode = mode),
    trim: () => (state.trims += 1),
  });
  const run = (seconds: number, cpuShare: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      state.nowMs += 1_000;
      state.cpuMs += 1_000 * cpuShare;
      sample(state.share);
    }
  };
  return { state, run };
}

test("a process favours speed from the start of a burst until a minute after its end", () => {
  const { state, run } = rig();
  run(120, 0.1);
  run(55, 0.01);
  expect(state).toMatchObject({ mode: "speed", trims: 0 });
  run(15, 0.01);
  expect(state).toMatchObject({ mode: "memory", trims: 1 });
  run(1, 0.5);
  expect(state.mode).toBe("speed");
});

test("a process returns the memory of its start after seconds", () => {
  const { state, run } = rig();
  run(2, 1);
  run(5, 0.01);
  expect(state.mode).toBe("memory");
});

test("the heap gets no headroom while the process uses half of its memory limit", () => {
  const { state, run } = rig();
  run(10, 0.5);
  state.share = 0.5;
  run(1, 0.01);
  expect(state.mode).toBe("neither");
});

test("an idle process is trimmed again only after its memory has changed", () => {
  const { state, run } = rig();
  run(60, 0.01);
  expect(state.trims).toBe(1);
  state.bytes -= 20e6;
  run(60, 0.01);
  expect(state.trims).toBe(2);
});
