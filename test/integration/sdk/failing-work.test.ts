/** A job that crashes or blocks its worker gets as many attempts as its Demand allows. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { reservePort } from "../../support/ports.ts";
import { top } from "../../tidy/tree.ts";

const program = join(top, "test/integration/sdk/failing-work.ts");

test.each(["dies", "blocks"])(
  "a job whose embedded worker %s each time is dead after its attempts",
  async (how) => {
    const args = [program, how, String(await reservePort())];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    expect(JSON.parse(stdout)).toMatchObject({
      kind: "system",
      system: { code: "ATTEMPTS_EXHAUSTED" },
    });
  },
);
