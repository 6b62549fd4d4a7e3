/** Loads from shared memory keep their order under each of V8's optimizing compilers. */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const program = fileURLToPath(new URL("./seqlock-program.ts", import.meta.url));

interface Seen {
  readonly changing: number;
  readonly torn: number;
  readonly whole: number;
}

function looks(flag: string, ...arguments_: string[]): Seen {
  const run = [flag, program, ...arguments_];
  return JSON.parse(
    execFileSync(process.execPath, run, { encoding: "utf8", timeout: 60_000 }),
  ) as Seen;
}

test.each(["--no-turbofan", "--no-maglev"])(
  "with %s, no torn read is accepted as consistent",
  (flag) => {
    const seen = looks(flag);
    expect(seen.torn).toBe(0);
    expect(seen.changing).toBeGreaterThan(0);
    expect(seen.whole).toBeGreaterThan(0);
  },
);

test("a plain load lets torn reads through (negative control)", () => {
  expect(looks("--no-turbofan", "plain").torn).toBeGreaterThan(0);
});
