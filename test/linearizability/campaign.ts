/** Records histories with several tiers side by side, and has Porcupine check them. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findViolation } from "./checker.ts";
import { faultFamilies } from "./faults.ts";
import { checkWithPorcupine } from "./porcupine.ts";
import { HistoryRecorder, type Recording } from "./record.ts";

/** The size of a campaign. */
export interface Campaign {
  /** The histories have this seed and the following ones. */
  readonly firstSeed: number;
  readonly histories: number;
  /** One tier is run for each of these numbers of relief pods. */
  readonly reliefs: readonly number[];
  /** The relays of each tier. @default 0 */
  readonly relays?: number;
  readonly print: (line: string) => void;
}

type Counts = ReturnType<typeof countsOf>;

/** A history with fewer would show too little. An idle machine reaches ten times as many. */
const leastCounts: Partial<Counts> = { writes: 20, "cache hits": 20, "calls during faults": 10 };

/** With this many histories, a family of faults that has not happened is a failure. */
const historiesForAllFaults = 50;

/** Prints one line for each history, and one with the sums. @returns whether all have passed. */
export async function runCampaign(campaign: Campaign): Promise<boolean> {
  const { firstSeed, histories, relays = 0, print } = campaign;
  const seeds = Array.from({ length: histories }, (_, index) => firstSeed + index);
  const passed: Recording[] = [];
  const runTier = async (reliefs: number): Promise<void> => {
    let recorder: HistoryRecorder | undefined;
    for (let seed = seeds.shift(); seed !== undefined; seed = seeds.shift()) {
      recorder ??= await HistoryRecorder.start(reliefs, relays);
      const recording = await recorder.record(seed);
      const problems = await problemsOf(recording);
      const faults = recording.faults.map(({ description }) => description).join(", ");
      print(
        `seed ${seed}, ${reliefs} relief pods, ${(recording.durationMs / 1_000).toFixed(0)} s: ` +
          `${problems.length === 0 ? "Ok" : "FAILED"}. ${textOf(countsOf([recording]))}. ${faults}`,
      );
      if (problems.length === 0) {
        passed.push(recording);
        continue;
      }
      for (const problem of problems) print(`  ${problem}`);
      print(`  The history and the log are in ${save(recording, recorder.log)}`);
      print(
        `  npm run torture -- linearizability --seed ${seed} --histories 1 --relief ${reliefs}` +
          ` --relays ${relays}`,
      );
      recorder.close();
      recorder = undefined;
    }
    recorder?.close();
  };
  await Promise.all(campaign.reliefs.map(runTier));
  const faults = passed.flatMap((recording) => recording.faults);
  const families = faultFamilies.map(
    (family) => [family, faults.filter((it) => it.family === family).length] as const,
  );
  print(
    `Porcupine accepts ${passed.length} of ${histories} histories: ${textOf(countsOf(passed))}. ` +
      `Faults: ${textOf(Object.fromEntries(families))}`,
  );
  const hasAllFaults = histories < historiesForAllFaults || families.every(([, n]) => n > 0);
  return histories > 0 && passed.length === histories && hasAllFaults;
}

async function problemsOf(recording: Recording): Promise<string[]> {
  const problems = [...recording.failures];
  const [result] = await checkWithPorcupine([recording.operations]);
  if (result !== "Ok") problems.push(`Porcupine's result is ${result}`);
  if (result === "Illegal") {
    problems.push(`no order explains ${JSON.stringify(findViolation(recording.operations))}`);
  }
  const counts: Readonly<Record<string, number>> = countsOf([recording]);
  for (const [name, least] of Object.entries(leastCounts)) {
    if ((counts[name] ?? 0) < least) problems.push(`it has fewer than ${least} ${name}`);
  }
  return problems;
}

function countsOf(recordings: readonly Recording[]) {
  const all = recordings.flatMap(({ operations }) => operations);
  const ended = all.filter(({ endMs }) => endMs !== null);
  const lost = ended.filter((it) => it.kind === "cas" && !it.succeeded);
  // A call that waits for a fault to end counts too: while no relief pod runs, all calls wait.
  const duringFaults = recordings.flatMap(({ operations, faults }) =>
    operations.filter(({ startMs, endMs }) =>
      faults.some((fault) => startMs <= fault.endMs && (endMs ?? startMs) >= fault.startMs),
    ),
  );
  return {
    calls: all.length,
    writes: ended.filter(({ kind }) => /put|cas|delete/.test(kind)).length - lost.length,
    "lost races": lost.length,
    renewals: ended.filter((it) => it.kind === "save" && it.renews && it.succeeded).length,
    "unknown outcomes": all.length - ended.length,
    "cache hits": all.filter(({ hitAt }) => hitAt !== undefined).length,
    "calls during faults": duringFaults.length,
    "idle starts": recordings.filter(({ idleMs }) => idleMs > 0).length,
  };
}

function textOf(counts: Readonly<Record<string, number>>): string {
  return Object.entries(counts)
    .map(([name, count]) => `${count} ${name}`)
    .join(", ");
}

function save({ operations, ...rest }: Recording, log: string): string {
  const folder = mkdtempSync(join(tmpdir(), `spillway-history-${rest.seed}-`));
  const lines = operations.map((operation) => `${JSON.stringify(operation)}\n`);
  writeFileSync(join(folder, "history.jsonl"), lines.join(""));
  writeFileSync(join(folder, "faults.json"), JSON.stringify(rest, undefined, 2));
  writeFileSync(join(folder, "sidecars.log"), log);
  return folder;
}
