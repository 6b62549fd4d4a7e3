import { expect, test } from "vitest";
import { shrinkWhenIdle } from "../../../../runtime/process/idle-memory.ts";

function rig() {
  const state = { nowMs: 0, cpuMs: 0, bytes: 100e6, isSaving: false, trims: 0 };
  const sample = shrinkWhenIdle({
    clock: { nowMs: () => state.nowMs },
    cpuMs: () => state.cpuMs,
    residentBytes: () => state.bytes,
    setSaving: (isSaving) => (state.isSaving = isSaving),
    trim: () => (state.trims += 1),
  });
  const run = (seconds: number, cpuShare: number): void => {
    for (let second = 0; second < seconds; second += 1) {
      state.nowMs += 1_000;
      state.cpuMs += 1_000 * cpuShare;
      sample();
    }
  };
  return { state, run };
}

test("a process saves memory from the end of one burst until the next begins", () => {
  const { state, run } = rig();
  run(60, 0.1);
  expect(state).toMatchObject({ isSaving: false, trims: 0 });
  run(10, 0.01);
  expect(state).toMatchObject({ isSaving: true, trims: 1 });
  run(1, 0.5);
  expect(state.isSaving).toBe(false);
});

test("an idle process is trimmed again only after its memory has changed", () => {
  const { state, run } = rig();
  run(60, 0.01);
  expect(state.trims).toBe(1);
  state.bytes -= 20e6;
  run(60, 0.01);
  expect(state.trims).toBe(2);
});
