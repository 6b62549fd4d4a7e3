import { describe, expect, test } from "vitest";
import {
  exportFindings,
  escapeFindings,
  exportsOf,
  functionLengths,
  lengthFindings,
  lineCount,
  optionFieldFindings,
  pureFindings,
  raceFindings,
} from "./source-rules.ts";
import { moduleOf } from "./modules.ts";
import { asLines, handWritten, readFiles, type SourceFile, shippedSource } from "./tree.ts";

const all = readFiles(handWritten);
const shipped = all.filter(({ path }) => shippedSource.test(path));
/** A tool decides how its config file exports, and Rspress how its theme does. */
const isConfig = (path: string): boolean => /\.config\.ts$|^site\/theme\//.test(path);

function snippet(text: string, path = "sidecar/node/snippet.ts"): SourceFile {
  return { path, text };
}

function percentile(sorted: readonly number[], share: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0;
}

function spread(values: readonly number[]): string {
  const sorted = [...values].sort((a, b) => a - b);
  return `median ${percentile(sorted, 0.5)}, p90 ${percentile(sorted, 0.9)}, max ${sorted.at(-1) ?? 0}`;
}

describe("source files", () => {
  test("stay within the hard limits on length", () => {
    const functions = shipped.flatMap((file) => functionLengths(file).map(({ lines }) => lines));
    process.stdout.write(
      `lines a file: ${spread(shipped.map(({ text }) => lineCount(text)))} (${shipped.length} files); ` +
        `lines a function: ${spread(functions)} (${functions.length} functions)\n`,
    );
    const findings = all.flatMap((file) => lengthFindings(file, shippedSource.test(file.path)));
    expect(asLines(findings)).toEqual([]);
  });

  test("use no `any`, no `!` and no `enum`", () => {
    // In tests and tools the linter alone decides.
    const files = all.filter(({ path }) => !/^(test|tools)\//.test(path));
    expect(asLines(files.flatMap(escapeFindings))).toEqual([]);
  });

  test("use no clock and no async function in PURE modules", () => {
    const files = shipped.filter(({ path }) => moduleOf(path)?.pure === true);
    expect(files.length).toBeGreaterThan(0);
    expect(asLines(files.flatMap(pureFindings))).toEqual([]);
  });

  test("race no promise that may live much longer than the race", () => {
    const oncePerObject = new Set([
      "race: this.#hold?.value.opened ?? ended",
      "race: this.#configured.promise",
      "race: exchange.response",
    ]);
    const findings = shipped.flatMap(raceFindings).filter((it) => !oncePerObject.has(it.message));
    expect(asLines(findings)).toEqual([]);
  });

  test("name every export, never `export *` or default", () => {
    const files = all.filter(({ path }) => !isConfig(path));
    expect(asLines(files.flatMap(exportFindings))).toEqual([]);
  });

  test("document everything that the SDK exports", () => {
    const index = shipped.find(({ path }) => path === "clients/typescript/index.ts")?.text ?? "";
    const publicNames = new Set(index.match(/\w+/g));
    const entries = shipped
      .filter(({ path }) => path.startsWith("clients/typescript/"))
      .flatMap(exportsOf)
      .filter(({ name }) => publicNames.has(name));
    expect(entries.map(({ name }) => name)).toContain("Demand");
    expect(entries.filter(({ documented }) => !documented)).toEqual([]);
  });

  test("document every option field", () => {
    expect(asLines(shipped.flatMap(optionFieldFindings))).toEqual([]);
  });
});

describe("the checks of source files", () => {
  const long = `export function f(): void {\n${"  f();\n".repeat(80)}}\n`;

  test("detect a long file, line or function, and too many exports", () => {
    expect(asLines(lengthFindings(snippet("\n".repeat(801)), true))[0]).toContain("801 lines");
    expect(asLines(lengthFindings(snippet(`// ${"x".repeat(98)}`), true))[0]).toContain(
      "101 columns",
    );
    expect(asLines(lengthFindings(snippet(long), true))[0]).toContain("function length: 82 lines");
    const many = Array.from({ length: 9 }, (_, index) => `export const a${index} = 1;`).join("\n");
    expect(asLines(lengthFindings(snippet(many), true))[0]).toContain("value exports: 9");
  });

  test("allow a long line that contains a long string", () => {
    const text = `const a = 1;\nconst b = "${"x ".repeat(60)}";\n`;
    expect(lengthFindings(snippet(text), true)).toEqual([]);
  });

  test("do not limit the length of functions in tests", () => {
    expect(lengthFindings(snippet(long), false)).toEqual([]);
  });

  test("detect `any`, `!` and `enum`", () => {
    const text = "const a = 1 as any; const b = a!; enum C {} const d = a as number;";
    const messages = escapeFindings(snippet(text)).map(({ message }) => message);
    expect(messages).toEqual(["escape: any", "escape: a non-null assertion (!)", "escape: enum"]);
  });

  test("detect a race with a collection or a field", () => {
    const text = "Promise.race([a, b(), c.promise, ...d, this.e]); Promise.any(f);";
    const messages = raceFindings(snippet(text)).map(({ message }) => message);
    expect(messages).toEqual(["race: ...d", "race: this.e", "race: f"]);
  });

  test("detect the clock and async functions in a PURE module", () => {
    const text =
      "const a = new Date(); const b = new Date; async function c() {} const d = async () => a;";
    const messages = pureFindings(snippet(text)).map(({ message }) => message);
    expect(messages).toEqual([
      "PURE: the clock",
      "PURE: the clock",
      "PURE: an async function",
      "PURE: an async function",
    ]);
    expect(pureFindings(snippet("const a = new Date(5);"))).toEqual([]);
  });

  test("detect `export *` and default exports", () => {
    const text = 'export * from "./a.ts";\nexport default 1;\nexport default function f() {}';
    expect(exportFindings(snippet(text))).toHaveLength(3);
    expect(exportFindings(snippet('export { a } from "./a.ts";'))).toEqual([]);
  });

  test("detect an undocumented export or option field", () => {
    const text =
      "/** Said. */\nexport const a = 1;\nexport type B = 1;\nexport interface COptions { d: 1; e: { f: number }; g: Date }";
    const file = snippet(text);
    const bare = exportsOf(file).filter(({ documented }) => !documented);
    expect(bare.map(({ name }) => name)).toEqual(["B", "COptions"]);
    const fields = optionFieldFindings(file).map(({ message }) => message.split(": ")[1]);
    expect(fields).toEqual(["COptions.d", "COptions.e.f"]);
  });
});
