import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { nextIncarnation } from "../../../runtime/incarnation.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

describe("nextIncarnation", () => {
  it("returns the start time if there is no state folder", () => {
    expect(nextIncarnation("", 5_000)).toBe(5_000);
  });

  it("increases with each start, even if the clock stands still or goes back", () => {
    const folder = join(temporaryFolder(), "state");
    expect(nextIncarnation(folder, 5_000)).toBe(5_000);
    expect(nextIncarnation(folder, 5_000)).toBe(5_001);
    expect(nextIncarnation(folder, 1_000)).toBe(5_002);
    expect(nextIncarnation(folder, 9_000)).toBe(9_000);
  });

  it("returns the start time if the file is corrupt", () => {
    const folder = temporaryFolder();
    writeFileSync(join(folder, "incarnation"), "not a number");
    expect(nextIncarnation(folder, 5_000)).toBe(5_000);
  });
});
