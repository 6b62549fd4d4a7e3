/**
 * Tests the simulation command, and proves that the checkers detect bugs. Each test breaks an
 * engine on purpose, in a separate process.
 */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { ownQueueBreaks } from "../../sim/breaks/own-queue-breaks.ts";
import { replicatedRetentionBreaks, retentionBreaks } from "../../sim/breaks/retention-breaks.ts";
import { stopsBreaks } from "../../sim/breaks/stops-breaks.ts";
import { simulations } from "../../sim/simulations.ts";

const main = fileURLToPath(new URL("../../sim/main.ts", import.meta.url));

/** Runs the command in a process of its own. */
function runCommand(...args: readonly string[]): Promise<{
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}> {
  return new Promise((resolve) => {
    execFile(process.execPath, [main, ...args], (error, stdout, stderr) => {
      resolve({ status: Number(error?.code ?? 0), stdout, stderr });
    });
  });
}

/** Only every n-th seed runs the scenario that can show this break. */
function periodOf(name: string): number {
  if (ownQueueBreaks.some((it) => it.name === name)) return 50;
  if (stopsBreaks.some((it) => it.name === name)) return 10;
  return [...retentionBreaks, ...replicatedRetentionBreaks].some((it) => it.name === name) ? 17 : 1;
}

describe.concurrent("a deliberately broken engine", () => {
  const breaks = Object.entries(simulations).flatMap(([simulation, { breaks: own }]) =>
    own.map((it) => ({ ...it, simulation })),
  );
  test.each(breaks)("in $simulation: $name is detected by $checker", async (damage) => {
    const period = periodOf(damage.name);
    const { simulation, name, checker, firstSeed = period } = damage;
    // It ends with the first violation; the rarest break is met once in some fifty seeds.
    // The next seeds of sessions tell the same story, so a change of the engine seldom costs much.
    const isSessions = simulation === "sessions" || simulation === "valkey";
    const step = isSessions ? "1000" : String(period);
    const run = await runCommand(
      ...[simulation, "--seeds", "200", "--seed", String(firstSeed), "--step", step],
      ...["--break", name],
    );
    expect(run.status, run.stderr).toBe(1);
    expect(run.stdout).toMatch(new RegExp(`^seed \\d+: ${checker}: `, "m"));
  });
});

describe("the simulation command", () => {
  test.each([
    { args: ["nothing"], says: "no simulation" },
    { args: ["work", "--seeds", "0"], says: "--seeds" },
    { args: ["work", "--break", "nothing"], says: "no break" },
  ])("refuses $args", async ({ args, says }) => {
    const run = await runCommand(...args);
    expect(run.status).toBe(2);
    expect(run.stderr).toContain(says);
  });

  test("ends with one line of counts", async () => {
    const run = await runCommand("work", "--seeds", "2");
    expect(run.stdout.trimEnd().split("\n").at(-1)).toMatch(
      /^2 seeds, 0 violations, \d+ events, \d+\.\d s$/,
    );
    expect(run.status).toBe(0);
  });
});
