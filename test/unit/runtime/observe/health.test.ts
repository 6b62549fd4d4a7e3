import { expect, test } from "vitest";
import { Health } from "../../../../runtime/observe/health.ts";

test("a process is ready when no component has a not-ready reason, and each has at most one", () => {
  const health = new Health();
  expect(health.readiness()).toEqual({ ready: true, reasons: [] });
  health.set("config", "no configuration yet");
  health.set("peers", "not listening");
  health.set("peers", "port in use");
  expect(health.readiness()).toEqual({
    ready: false,
    reasons: ["no configuration yet", "port in use"],
  });
  health.set("config", undefined);
  health.set("peers", undefined);
  expect(health.readiness().ready).toBe(true);
});
