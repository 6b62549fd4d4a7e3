/** A benchmark that consists of parts, each of which can run alone. */
import { inspect } from "node:util";
import type { BenchOutcome, BenchRatio, BenchRun, BenchSize } from "./report.ts";
import { Figures, type Part } from "./sessions/part.ts";

/** Like `benchOf`, for parts that have their own plans and rows. */
export function partsOf(
  parts: Readonly<
    Record<string, (size: BenchSize, progress: (line: string) => void) => Promise<BenchOutcome>>
  >,
): BenchRun {
  return async (size, progress, chosen) => {
    const names = Object.keys(parts);
    const unknown = chosen.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${names.join(", ")}`);
    const all: BenchOutcome[] = [];
    for (const [name, run] of Object.entries(parts)) {
      if (chosen.length === 0 || chosen.includes(name)) all.push(await run(size, progress));
    }
    return { rows: all.flatMap((it) => it.rows), ratios: all.flatMap((it) => it.ratios) };
  };
}

/** @returns the benchmark. It throws when it is asked for a part that does not exist. */
export function benchOf<Plan>(
  parts: Readonly<Record<string, Part<Plan>>>,
  plans: Readonly<Record<BenchSize, Plan>>,
): BenchRun {
  return async (size, progress, chosen) => {
    const names = Object.keys(parts);
    const unknown = chosen.find((name) => !names.includes(name));
    if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${names.join(", ")}`);
    const figures = new Figures();
    const ratios: BenchRatio[] = [];
    const failedParts: string[] = [];
    for (const [name, measure] of Object.entries(parts)) {
      if (chosen.length > 0 && !chosen.includes(name)) continue;
      progress(`${name} …`);
      try {
        ratios.push(...(await measure(plans[size], figures, progress)));
      } catch (error) {
        progress(inspect(error));
        failedParts.push(name);
      }
    }
    return { rows: figures.rows, ratios, ...(failedParts.length > 0 && { failedParts }) };
  };
}
