/** Helps tests of alerts and dashboards: it runs promtool and lists the metrics that exist. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { Registry } from "prom-client";
import { RuntimeMetrics } from "../../operator/kubernetes/index.ts";
import type { MetricDeclaration } from "../../runtime/index.ts";
import { addProcessMetrics } from "../../runtime/observe/metrics.ts";
import type { ToolRun } from "../tidy/run-tool.ts";
import { paths, top } from "../tidy/tree.ts";

/** What a module's metrics.ts exports. */
export interface DeclaredSet {
  /** The folder of the module, for example `sidecar/http`. */
  readonly module: string;
  readonly declarations: Readonly<Record<string, MetricDeclaration>>;
}

function isDeclaredSet(value: unknown): value is DeclaredSet {
  return (
    typeof value === "object" && value !== null && "module" in value && "declarations" in value
  );
}

/** @returns the metrics that every module declares, in the order of the modules. */
export async function declaredSets(): Promise<DeclaredSet[]> {
  const files = paths.filter((path) => /^(sidecar|operator)\/(.+\/)?metrics\.ts$/.test(path));
  const modules = await Promise.all(
    files.map((path) => import(join(top, path)) as Promise<Record<string, unknown>>),
  );
  return modules.flatMap((module) => Object.values(module).filter(isDeclaredSet));
}

/** Names that Prometheus makes of a histogram. */
function namesOf({ name, isHistogram }: { readonly name: string; readonly isHistogram: boolean }) {
  return isHistogram ? [`${name}_bucket`, `${name}_count`, `${name}_sum`] : [name];
}

/**
 * @returns every name that sidecars and operators expose, and what Prometheus itself makes of a
 *   scrape and of alerts.
 */
export async function exposedMetrics(): Promise<Set<string>> {
  const registry = new Registry();
  addProcessMetrics(registry);
  const ready = [
    ...registry.getMetricsAsArray(),
    ...new RuntimeMetrics().registry.getMetricsAsArray(),
  ].map(({ name, type }) => ({ name, isHistogram: String(type) === "histogram" }));
  registry.clear();
  const declared = (await declaredSets())
    .flatMap(({ declarations }) => Object.values(declarations))
    .map(({ name, kind }) => ({ name, isHistogram: kind === "histogram" }));
  return new Set([...ready, ...declared].flatMap(namesOf).concat("up", "ALERTS"));
}

const keywords = new Set(
  "and or unless bool on ignoring by without group_left group_right offset inf nan".split(" "),
);

/** @returns the names of metrics in a PromQL expression, each once. */
export function metricsIn(expression: string): string[] {
  const bare = expression
    .replaceAll(/"(?:[^"\\]|\\.)*"/g, "")
    .replaceAll(/\{[^}]*\}/g, "")
    .replaceAll(/\[[^\]]*\]/g, "")
    .replaceAll(/\b(?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)/g, " ")
    .replaceAll(/\boffset\s+\S+/g, " ");
  const words = bare.matchAll(/(?<![\w.$])([A-Za-z_:][\w:]*)(?!\s*\(|[\w:])/g);
  const names = [...words].map((match) => match[1] ?? "");
  return [...new Set(names.filter((name) => !keywords.has(name.toLowerCase())))];
}

/**
 * Runs promtool, of Debian's package `prometheus`, in the repository's top folder.
 * @param input what it reads from standard input. @default nothing
 */
export function promtool(args: readonly string[], input = ""): Promise<ToolRun> {
  return new Promise((resolve) => {
    const child = execFile(
      "promtool",
      args,
      { cwd: top, encoding: "utf8" },
      (error, stdout, stderr) => {
        const exitCode = error === null ? 0 : typeof error.code === "number" ? error.code : 1;
        resolve({ exitCode, output: `${stdout}${stderr}${error?.message ?? ""}` });
      },
    );
    child.stdin?.end(input);
  });
}

/** @returns whether promtool is there. */
export async function hasPromtool(): Promise<boolean> {
  return (await promtool(["--version"])).exitCode === 0;
}
