import { describe, expect, test } from "vitest";
import { type BenchReport, ratio, summarise } from "../../../bench/report.ts";
import { performancePage } from "../../../../tools/pages/performance-page.ts";

function report(bench: string): BenchReport {
  const machine = { cpu: "a CPU", cores: 2, memoryBytes: 1, node: "v24.0.0", kernel: "6.1" };
  const rows = ["warm-up", "a short backlog"].map((name) =>
    summarise({ case: name, system: bench, unit: "jobs/s" }, [3, 1, 2]),
  );
  return { bench, size: "real", commit: "abc", machine, rows, ratios: [ratio("jobs", 7, ">= 6")] };
}

describe("the performance page", () => {
  test.each([["postgres"], ["celery"]])(
    "shows %s once its report is saved, and no benchmark without one",
    (name) => {
      const page = performancePage("made", (asked) => (asked === name ? report(name) : undefined));
      expect(page.match(/^## .+/gm)).toEqual([`## ${name[0]?.toUpperCase()}${name.slice(1)}`]);
      expect(page).toContain(`\`npm run bench -- ${name}\`, size real; a CPU, 2 cores, Node`);
      expect(page).toContain(`| a short backlog | ${name} | 2.00 | jobs/s |`);
    },
  );

  test("lists the goals that a benchmark misses, and no others", () => {
    const ratios = [ratio("adds", 7, ">= 6"), ratio("drain", 0.5, ">= 0.8")];
    const page = performancePage("made", (name) => ({ ...report(name), ratios }));
    expect(page).toContain("| drain | 0.500 | `>= 0.8` |");
    expect(page).not.toContain("| adds |");
    expect(performancePage("made", report)).not.toContain("missed goal");
  });

  test("leaves out the cases and benchmarks that are only for contributors", () => {
    const page = performancePage("made", report);
    expect(page).toContain("| warm-up | workloads |");
    expect(page).not.toContain("| warm-up | postgres |");
    expect(page).not.toContain("## Transport");
  });
});
