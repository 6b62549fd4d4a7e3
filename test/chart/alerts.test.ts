/** Tests the chart's alerts and the dashboard's expressions with promtool. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse, stringify } from "yaml";
import { createMetrics } from "../../runtime/index.ts";
import { alertsFile, caseFiles } from "../support/alerting-rules.ts";
import { dashboardExpressions } from "../../tools/chart/dashboard.ts";
import { declaredSets, hasPromtool, promtool } from "../support/prometheus.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const isThere = await hasPromtool();
const reason = "needs promtool: the package prometheus";

skipUnless(isThere, reason)("alerts", () => {
  test("are accepted by Prometheus", async () => {
    const { output, exitCode } = await promtool(["check", "rules", alertsFile]);
    expect(exitCode, output).toBe(0);
  });

  describe("fire only when they should", () => {
    test.each(caseFiles)("%s", async (file) => {
      const { output, exitCode } = await promtool(["test", "rules", file]);
      expect(exitCode, output).toBe(0);
    });
  });

  test("include one for schedules, which fires for a missed run, but not a failover", async () => {
    const page = readFileSync(join(top, "docs/jobs/schedules.md"), "utf8");
    const rule = parse(blocksOf(page).find(({ text }) => text.startsWith("alert:"))?.text ?? "");
    const series = (pod: string, values: string) => ({
      series: `spillway_schedule_runs_done_total{demand="d",schedule="nightly",pod="${pod}"}`,
      values,
    });
    const at = (time: string, alerts: readonly object[]) => ({
      eval_time: time,
      alertname: rule.alert,
      exp_alerts: alerts,
    });
    // Runs end at 2 h and, after a failover at 10 h, at 26 h. The one at 50 h is missed.
    const inputs = [series("a", "0 0 1x7"), series("b", "_x10 0x15 1x30")];
    const cases = [at("25h", []), at("49h", []), at("53h", [{ exp_labels: { demand: "d" } }])];
    const folder = temporaryFolder();
    const write = (name: string, it: object) => writeFileSync(join(folder, name), stringify(it));
    write("rules.yaml", { groups: [{ name: "guide", rules: [rule] }] });
    const tests = [{ interval: "1h", input_series: inputs, alert_rule_test: cases }];
    write("cases.yaml", { rule_files: ["rules.yaml"], tests });
    const { output, exitCode } = await promtool(["test", "rules", join(folder, "cases.yaml")]);
    expect(exitCode, output).toBe(0);
  });
});

skipUnless(isThere, reason)("metrics", () => {
  test("follow the Prometheus naming conventions", async () => {
    const metrics = createMetrics();
    for (const set of await declaredSets()) metrics.register(set);
    const { output, exitCode } = await promtool(["check", "metrics"], await metrics.expose());
    expect(exitCode, output).toBe(0);
  });

  test("fail the lint if badly named (negative control)", async () => {
    const exposed = "# HELP badName_ms A\n# TYPE badName_ms counter\nbadName_ms 1\n";
    expect((await promtool(["check", "metrics"], exposed)).exitCode).not.toBe(0);
  });
});

skipUnless(isThere, reason)("the dashboard", () => {
  /** Prometheus parses the expression of a rule; what Grafana fills in is filled in here. */
  async function check(expressions: readonly string[]): Promise<{ exitCode: number }> {
    const rules = expressions.map((expr, index) => ({
      record: `panel:${String(index)}`,
      expr: expr.replaceAll("$__rate_interval", "5m").replaceAll(/\$(namespace|demand)/g, ".*"),
    }));
    const file = join(temporaryFolder(), "panels.yaml");
    writeFileSync(file, stringify({ groups: [{ name: "panels", rules }] }));
    return promtool(["check", "rules", file]);
  }

  test("has expressions that Prometheus parses", async () => {
    expect(await check(dashboardExpressions())).toMatchObject({ exitCode: 0 });
  });

  test("fails the check with an invalid expression (negative control)", async () => {
    expect(await check(["sum by (a"])).not.toMatchObject({ exitCode: 0 });
  });
});
