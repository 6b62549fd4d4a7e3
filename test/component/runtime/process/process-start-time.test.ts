import { spawnSync } from "node:child_process";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  processStartTime,
  unknownStartTime,
} from "../../../../runtime/process/process-start-time.ts";

test("outside Linux, ps gives a start time that does not depend on the caller's time zone", () => {
  const platform = vi.spyOn(process, "platform", "get").mockReturnValue("darwin");
  onTestFinished(() => {
    platform.mockRestore();
    vi.unstubAllEnvs();
  });
  const [east, west] = ["EAST-9", "WEST+5"].map((zone) => {
    vi.stubEnv("TZ", zone);
    return processStartTime(process.pid);
  });
  expect([undefined, unknownStartTime]).not.toContain(east);
  expect(west).toBe(east);
  expect(processStartTime(spawnSync("true").pid)).toBeUndefined();
});
