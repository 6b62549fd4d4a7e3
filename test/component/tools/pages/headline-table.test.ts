import { describe, expect, test } from "vitest";
import { comparisons, headlineTable } from "../../../../tools/pages/headline-table.ts";
import { summarise } from "../../../bench/report.ts";

/** @returns the comparisons of a report with these rows: case, system, median and unit. */
function compare(...figures: [string, string, number, string][]) {
  const machine = { cpu: "a CPU", cores: 2, memoryBytes: 1, node: "v26.0.0", kernel: "6.1" };
  const rows = figures.map(([name, system, median, unit]) =>
    summarise({ case: name, system, unit }, [median]),
  );
  return comparisons((bench) =>
    bench === "tenants"
      ? { bench, size: "real", commit: "abc", machine, rows, ratios: [] }
      : undefined,
  ).map(({ ours, rival, loss }) => [ours.case, rival.system, loss]);
}

describe("the README's table of figures", () => {
  test("takes the rival with the highest rate or the lowest time, and puts our worst first", () => {
    const found = compare(
      ["drain", "spillway", 100, "jobs/s"],
      ["drain", "slow", 50, "jobs/s"],
      ["drain", "fast", 200, "jobs/s"],
      ["wait", "spillway", 12, "ms"],
      ["wait", "slow", 24, "ms"],
      ["wait", "fast", 4, "ms"],
      ["wait", "before", 1, "ms"],
      ["without a rival", "spillway", 1_000, "ms"],
    );
    expect(found).toEqual([
      ["wait", "fast", 3],
      ["drain", "fast", 2],
    ]);
  });

  test("compares a store only with the rivals of its kind", () => {
    const found = compare(
      ["wait", "spillway, Postgres", 40, "ms"],
      ["wait", "bullmq", 2, "ms"],
      ["wait", "pg-boss, groups", 20, "ms"],
    );
    expect(found).toEqual([["wait", "pg-boss, groups", 2]]);
  });

  test("counts the rows of each interface as ours, and none as a rival", () => {
    const found = compare(
      ["erase", "TypeScript", 100, "items/s"],
      ["erase", "SQL", 50, "items/s"],
      ["erase", "pg-boss", 25, "items/s"],
    );
    expect(found).toEqual([
      ["erase", "pg-boss", 0.5],
      ["erase", "pg-boss", 0.25],
    ]);
    expect(comparisons().map(({ bench }) => bench)).toContain("features");
  });

  test("has at most ten rows, and ends with our worst", () => {
    const rows = headlineTable().split("\n").slice(2);
    expect(rows.length).toBeLessThanOrEqual(10);
    expect(rows.at(-1)).toContain("Our worst");
  });
});
