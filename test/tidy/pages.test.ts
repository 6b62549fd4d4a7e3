import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import {
  blocksOf,
  commandFindings,
  indexFindings,
  type Known,
  limitFindings,
  limitRows,
  linkFindings,
  mapFindings,
  npxFindings,
  pathFindings,
  tableFindings,
  yamlFindings,
} from "./page-rules.ts";
import { moduleOf, modules } from "./modules.ts";
import { asLines, paths, readFiles, type SourceFile, top } from "./tree.ts";

const pages = readFiles(/\.md$/);

function read(path: string): string | undefined {
  const file = join(top, path);
  return existsSync(file) ? readFileSync(file, "utf8") : undefined;
}

/** @returns the subcommands that `spillway --help` lists. */
function subcommands(): Set<string> {
  const main = join(top, "dist/cli/main.js");
  const help = execFileSync(process.execPath, [main, "--help"], { encoding: "utf8" });
  const list = /^Commands:\n([\s\S]*)/m.exec(help)?.[1] ?? "";
  return new Set([...list.matchAll(/^ {2}([a-z]+)/gm)].map((match) => match[1] ?? ""));
}

/** @returns the names of a record's members, and of theirs: `a`, `a.b`. */
function dottedNames(value: unknown, prefix = ""): string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, member]) => [
    prefix + name,
    ...dottedNames(member, `${prefix}${name}.`),
  ]);
}

function knownHere(): Known {
  const manifest = JSON.parse(read("package.json") ?? "{}") as Record<
    "scripts" | "bin",
    Record<string, string>
  >;
  return {
    // A module without a folder of its own (`sidecar/main`) is named like one.
    paths: new Set([...paths, ...modules.map((module) => module.name)]),
    scripts: new Set(Object.keys(manifest.scripts)),
    programs: new Set([
      ...readdirSync(join(top, "node_modules/.bin")),
      ...Object.keys(manifest.bin),
    ]),
    subcommands: subcommands(),
    chartValues: new Set(dottedNames(parse(read("helm/spillway/values.yaml") ?? ""))),
    textOf: read,
  };
}

describe("documentation pages", () => {
  test("name only links, commands and paths that exist", () => {
    const known = knownHere();
    const findings = pages.flatMap((page) => [
      ...linkFindings(page, known),
      ...commandFindings(page, known),
      ...pathFindings(page, known),
    ]);
    expect(asLines(findings)).toEqual([]);
  });

  test("never let npx download a package", () => {
    expect(asLines(pages.flatMap(npxFindings))).toEqual([]);
  });

  test("contain only TypeScript that parses", () => {
    const broken = pages.flatMap((page) =>
      blocksOf(page.text)
        .filter(({ language }) => language === "ts")
        .flatMap((block) => {
          const options = {
            reportDiagnostics: true,
            compilerOptions: { module: ts.ModuleKind.ESNext },
          };
          const { diagnostics = [] } = ts.transpileModule(block.text, options);
          return diagnostics.map(
            ({ messageText }) => `${page.path}:${block.line}: ${JSON.stringify(messageText)}`,
          );
        }),
    );
    expect(broken).toEqual([]);
  });

  test("contain only YAML that parses", () => {
    expect(asLines(pages.flatMap(yamlFindings))).toEqual([]);
  });

  test("contain no table that is split by an empty line", () => {
    expect(asLines(pages.flatMap(tableFindings))).toEqual([]);
  });

  test("list every module in ARCHITECTURE.md", () => {
    const present = modules.filter((module) =>
      paths.some((path) => path.endsWith(".ts") && moduleOf(path) === module),
    );
    const names = present.map((module) => module.name);
    expect(asLines(mapFindings(read("ARCHITECTURE.md") ?? "", names))).toEqual([]);
  });

  test("are all in the index", () => {
    expect(asLines(indexFindings(paths, read))).toEqual([]);
  });

  test("name the place in the source that defines each limit", () => {
    const page = { path: "docs/reference/limits.md", text: read("docs/reference/limits.md") ?? "" };
    expect(limitRows(page.text).length).toBeGreaterThan(20);
    expect(asLines(limitFindings(page, read))).toEqual([]);
  });

  test("open the README with its two commands", () => {
    const [first] = blocksOf(read("README.md") ?? "");
    expect(first?.text).toMatch(/^npm ci && npm start .*\nnpm ci && npm test /);
  });
});

describe("the checks of documentation pages", () => {
  const known: Known = {
    paths: new Set([
      "README.md",
      "docs/reference/limits.md",
      "sidecar/peers/transport/frames/frame.ts",
    ]),
    scripts: new Set(["bench", "test"]),
    programs: new Set(["vitest"]),
    subcommands: new Set(["up"]),
    chartValues: new Set(["operator", "operator.replicas"]),
    textOf: () => "# Limits\n\n## The one heading",
  };
  const page = (text: string, path = "README.md"): SourceFile => ({ path, text });

  test("detect a broken link", () => {
    expect(linkFindings(page("[a](docs/reference/limits.md#the-one-heading)"), known)).toEqual([]);
    expect(linkFindings(page("[a](../../README.md)", "docs/reference/limits.md"), known)).toEqual(
      [],
    );
    expect(linkFindings(page("[a](docs/gone.md)"), known)).toHaveLength(1);
    expect(linkFindings(page("[a](docs/reference/limits.md#gone)"), known)).toHaveLength(1);
    expect(linkFindings(page("![a](docs/images/gone.png)"), known)).toHaveLength(1);
    expect(linkFindings(page("`[a-z](gone)*`"), known)).toEqual([]);
  });

  test("detect a command that does not exist", () => {
    const wrong = (text: string): number => commandFindings(page(text), known).length;
    expect(
      wrong("`npm run bench -- transport`, `npm test`, `npx --no -- vitest run`, `spillway up a`"),
    ).toBe(0);
    expect(wrong("`npm run gone`")).toBe(1);
    expect(wrong("`helm upgrade a b --set operator.replicas=3`")).toBe(0);
    expect(wrong("`helm upgrade a b --set operator.gone=3`")).toBe(1);
    expect(wrong("```sh\nnpm ci && npm start\n```")).toBe(1);
    expect(wrong("`npx --no -- gone`")).toBe(1);
    expect(wrong("```sh\nspillway gone folder\n```")).toBe(1);
  });

  test("detect an npx that may download, or that takes the program's option", () => {
    const wrong = (text: string): number => npxFindings(page(text)).length;
    expect(wrong("`npx --no -- spillway up --console`, and npx finds it, as `npx` does")).toBe(0);
    expect(wrong("`npx spillway up`")).toBe(1);
    expect(wrong("```sh\n(cd shop && npx --yes buf generate)\n```")).toBe(1);
    expect(wrong("`npx --no spillway --help`")).toBe(1);
  });

  test("detect a path that does not exist", () => {
    expect(
      pathFindings(
        page(
          "`sidecar/peers/transport/frames/frame.ts` `sidecar/peers/transport/frames/` `test/*.ts`",
        ),
        known,
      ),
    ).toEqual([]);
    expect(pathFindings(page("`sidecar/peers/transport/frames/gone.ts`"), known)).toHaveLength(1);
  });

  test("detect invalid YAML", () => {
    expect(yamlFindings(page("```yaml\na: [1]\n---\nb: 2\n```"))).toEqual([]);
    expect(yamlFindings(page("```yaml\na: [1\n```"))).not.toEqual([]);
    expect(yamlFindings(page("```text\na: [1\n```"))).toEqual([]);
  });

  test("detect a table that is split by an empty line", () => {
    const wrong = (text: string): number => tableFindings(page(text)).length;
    expect(wrong("| a |\n|---|\n| 1 |\n| 2 |\n\ntext")).toBe(0);
    expect(wrong("| a |\n|---|\n| 1 |\n\n| 2 |\n| 3 |")).toBe(1);
    expect(wrong("```text\n\n| drawn |\n```")).toBe(0);
  });

  test("detect a missing, extra or incomplete row in the table of modules", () => {
    const page = (rows: string): string => `## Modules\n\n${rows}\n\n## Next\n\n| \`a\` | b |\n`;
    const row = "| `sidecar/work` | queues | payloads |";
    expect(mapFindings(page(row), ["sidecar/work"])).toEqual([]);
    expect(mapFindings(page(row), [])).toHaveLength(1);
    expect(mapFindings(page(""), ["sidecar/work"])).toHaveLength(1);
    expect(mapFindings(page("| `sidecar/work` | |"), ["sidecar/work"])).toHaveLength(1);
  });

  test("detect a page that the navigation lacks", () => {
    const present = ["docs/README.md", "docs/jobs/a.md", "docs/why/README.md", "docs/why/b.md"];
    const missing = (index: string, why: string): number => {
      const textOf = (path: string) => (path === "docs/README.md" ? index : why);
      return indexFindings([...present, "docs/images/c.png", "d.md"], textOf).length;
    };
    expect(missing("- [a](jobs/a.md): a\n- [why](why/README.md)", "| [b](b.md) |")).toBe(0);
    expect(missing("- [a](jobs/a.md): a\n- [why](why/README.md)", "")).toBe(1);
    expect(missing("See [a](jobs/a.md).\n- [why](why/README.md)", "- [b](b.md)")).toBe(1);
    expect(missing("- [jobs](jobs)", "- [b](b.md)")).toBe(3);
  });

  test("detect a limit whose constant does not exist", () => {
    const limits = page(
      "| a | 1 | none | `theHeading` in `docs/reference/limits.md` |",
      "docs/reference/limits.md",
    );
    expect(limitFindings(limits, known.textOf)).toHaveLength(1);
    expect(limitFindings(limits, () => "const theHeading = 1;")).toEqual([]);
  });

  test("extract code blocks with their language and line", () => {
    expect(blocksOf("```ts\nconst a = 1;\n```\n")).toEqual([
      { language: "ts", text: "const a = 1;", line: 1 },
    ]);
  });
});
