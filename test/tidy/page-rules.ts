/** Everything that a Markdown page refers to must exist. Each rule returns its violations. */
import { dirname, normalize } from "node:path";
import { parseAllDocuments } from "yaml";
import { pagesUnder } from "../../site/navigation.ts";
import { indexPage, isOnSite } from "../../site/pages.ts";
import type { Finding, SourceFile } from "./tree.ts";

/** What a page may name. */
export interface Known {
  /** Every file of the repository. */
  readonly paths: ReadonlySet<string>;
  /** Scripts of package.json. */
  readonly scripts: ReadonlySet<string>;
  /** Programs of node_modules/.bin. */
  readonly programs: ReadonlySet<string>;
  /** Subcommands of `spillway`. */
  readonly subcommands: ReadonlySet<string>;
  /** Values of the chart, with dots: `operator.image.tag`. */
  readonly chartValues: ReadonlySet<string>;
  /** Text of a page, for the headings that a link names. */
  readonly textOf: (path: string) => string | undefined;
}

/** One fenced block of a page. */
export interface Block {
  /** Word after the fence, for example `ts`. */
  readonly language: string;
  readonly text: string;
  /** Line of the fence, from 1. */
  readonly line: number;
}

/** @returns the fenced blocks of a page, in order. */
export function blocksOf(text: string): Block[] {
  const blocks: Block[] = [];
  let open: { language: string; line: number; lines: string[] } | undefined;
  for (const [index, line] of text.split("\n").entries()) {
    const fence = /^\s*```(\S*)/.exec(line);
    if (fence === null) open?.lines.push(line);
    else if (open === undefined) open = { language: fence[1] ?? "", line: index + 1, lines: [] };
    else {
      blocks.push({ language: open.language, line: open.line, text: open.lines.join("\n") });
      open = undefined;
    }
  }
  return blocks;
}

/** The text of a page with its fenced blocks emptied, so that line numbers stay. */
function prose(text: string): string {
  let inside = false;
  const lines = text.split("\n").map((line) => {
    const fence = /^\s*```/.test(line);
    if (fence) inside = !inside;
    return fence || inside ? "" : line;
  });
  return lines.join("\n");
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split("\n").length;
}

/** @returns the anchor that a heading gets: lower case, spaces to -, other signs dropped. */
function anchorOf(heading: string): string {
  return heading
    .trim()
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}

function anchorsOf(text: string): Set<string> {
  const headings = [...prose(text).matchAll(/^#+ (.+)$/gm)];
  return new Set(headings.map((match) => anchorOf(match[1] ?? "")));
}

function exists(path: string, known: Known): boolean {
  const bare = path.replace(/\/$/, "");
  if (known.paths.has(bare)) return true;
  return [...known.paths].some((candidate) => candidate.startsWith(`${bare}/`));
}

/** Relative links resolve, with their anchors. */
export function linkFindings(page: SourceFile, known: Known): Finding[] {
  // What stands in backquotes is no link, whatever it looks like.
  const text = prose(page.text).replaceAll(/`[^`\n]*`/g, (code) => " ".repeat(code.length));
  const findings: Finding[] = [];
  for (const match of text.matchAll(/\]\(([^)\s]+)\)/g)) {
    const target = match[1] ?? "";
    if (/^[a-z]+:/.test(target)) continue;
    const [file = "", anchor] = target.split("#");
    const path = file === "" ? page.path : normalize(`${dirname(page.path)}/${file}`);
    const line = lineAt(text, match.index);
    const remedy = "mend the link, or write the page";
    if (!exists(path, known)) {
      findings.push({ path: page.path, line, message: `link: ${target} does not exist`, remedy });
    } else if (anchor !== undefined && !anchorsOf(known.textOf(path) ?? "").has(anchor)) {
      findings.push({ path: page.path, line, message: `link: no heading #${anchor}`, remedy });
    }
  }
  return findings;
}

/** @returns all code of a page, with the line at which each piece begins. */
function blocksAndSpans(text: string): { readonly code: string; readonly line: number }[] {
  return [...text.matchAll(/```[^\n]*\n([\s\S]*?)```|`([^`\n]+)`/g)].map((match) => ({
    code: match[1] ?? match[2] ?? "",
    line: lineAt(text, match.index),
  }));
}

/** Commands in code: npm scripts, npx programs, and subcommands of `spillway` exist. */
export function commandFindings(page: SourceFile, known: Known): Finding[] {
  const findings: Finding[] = [];
  for (const { code: text, line } of blocksAndSpans(page.text)) {
    const check = (pattern: RegExp, names: ReadonlySet<string>, what: string): void => {
      for (const match of text.matchAll(pattern)) {
        const name = match[1] ?? "";
        if (names.has(name)) continue;
        const message = `command: ${what} "${name}" does not exist`;
        const remedy = `one of: ${[...names].sort().join(", ")}`;
        findings.push({ path: page.path, line, message, remedy });
      }
    };
    check(/\bnpm run (?:--\S+ )*([a-z][a-z0-9:-]*)/g, known.scripts, "npm script");
    check(/\bnpm (start|test)\b/g, known.scripts, "npm script");
    check(/--set ([\w.]+)=/g, known.chartValues, "value of the chart");
    check(/\bnpx (?:--\S* )*([a-z@][a-z0-9@/-]*)/g, known.programs, "program");
    check(
      /(?:^|[\s(/])spillway ([a-z]+)(?=[\s`]|$)/gm,
      known.subcommands,
      "subcommand of spillway",
    );
  }
  return findings;
}

/**
 * Without `--no`, npx downloads a missing program from the registry, where its name may be a
 * stranger's. Without `--` after it, npx takes an option such as `--help` for its own.
 */
export function npxFindings({ path, text }: SourceFile): Finding[] {
  const rules = [
    [/\bnpx (?!--no(?!\S))[\w@-]\S*/g, "may download a package", "write npx --no --"],
    [/\bnpx --no (?!-- )\S+/g, "gives options to npm", "write npx --no --"],
  ] as const;
  return blocksAndSpans(text).flatMap(({ code, line }) =>
    rules.flatMap(([pattern, problem, remedy]) =>
      [...code.matchAll(pattern)].map(([command]) => {
        return { path, line, message: `npx: "${command}" ${problem}`, remedy };
      }),
    ),
  );
}

/** YAML in pages parses: each document, of each block. */
export function yamlFindings(page: SourceFile): Finding[] {
  return blocksOf(page.text)
    .filter(({ language }) => language === "yaml")
    .flatMap(({ text, line }) => {
      const errors = parseAllDocuments(text).flatMap((document) => document.errors);
      return errors.map(({ message }) => {
        const remedy = "write YAML, or another word after the fence";
        return { path: page.path, line, message: `yaml: ${message}`, remedy };
      });
    });
}

/** Paths in code spans of the prose exist; `*`, `…` and capitals (FILE) are placeholders. */
export function pathFindings(page: SourceFile, known: Known): Finding[] {
  const text = prose(page.text);
  const findings: Finding[] = [];
  const ours =
    /`((?:clients|sidecar|operator|proto|test|tools|docs|examples|helm|crds|\.ci)\/[^`\s]*)`/g;
  for (const match of text.matchAll(ours)) {
    const target = match[1] ?? "";
    if (/[*…<{]|[A-Z]{3}/.test(target) || exists(target, known)) continue;
    const message = `path: ${target} does not exist`;
    const remedy = "name what is there; what is planned stands in ROADMAP.md without a path";
    findings.push({ path: page.path, line: lineAt(text, match.index), message, remedy });
  }
  return findings;
}

/** Every module that exists has a row in the table of ARCHITECTURE.md that says what it holds. */
export function mapFindings(text: string, present: readonly string[]): Finding[] {
  const path = "ARCHITECTURE.md";
  const table = /^## Modules\n([^]*?)(?=^## |$(?![^]))/m.exec(text)?.[1] ?? "";
  const rows = [...table.matchAll(/^\| `([^`]+)` \| +[^| ]/gm)].map((row) => row[1] ?? "");
  const remedy = "write its row: the folder, what it holds, what is never there";
  const missing = present
    .filter((module) => !rows.includes(module))
    .map((module) => ({ path, message: `modules: ${module} is missing`, remedy }));
  const gone = rows
    .filter((module) => !present.includes(module))
    .map((module) => ({ path, message: `modules: there is no ${module}`, remedy: "take it out" }));
  return [...missing, ...gone];
}

/**
 * Every page for users is in the site's navigation: in a list of docs/README.md, or below a page
 * that such a list names.
 */
export function indexFindings(paths: readonly string[], textOf: Known["textOf"]): Finding[] {
  const listed = new Set([indexPage]);
  for (const page of listed) {
    if (!page.endsWith(".md")) continue;
    for (const { path } of pagesUnder(page, textOf(page) ?? "")) listed.add(path);
  }
  const remedy = "add a line `- [Title](path): purpose` to its section, or to its folder's README";
  return paths
    .filter((path) => path.startsWith("docs/") && isOnSite(path) && !listed.has(path))
    .map((path) => ({ path: indexPage, message: `index: ${path} is missing`, remedy }));
}

/** A row of a table follows the table's header or another row: a blank line would end the table. */
export function tableFindings(page: SourceFile): Finding[] {
  const lines = prose(page.text).split("\n");
  const isRow = (line = ""): boolean => /^\s*\|/.test(line);
  const isRule = (line = ""): boolean => isRow(line) && /^[\s|:-]+$/.test(line);
  return lines.flatMap((line, index) => {
    if (!isRow(line) || isRow(lines[index - 1]) || isRule(lines[index + 1])) return [];
    const message = "table: a row follows neither a header nor another row";
    const remedy = "take out the blank line above it, or give the table a header";
    return [{ path: page.path, line: index + 1, message, remedy }];
  });
}

/** One row of docs/reference/limits.md: where the value stands in the source. */
export interface LimitRow {
  readonly line: number;
  readonly file: string;
  /** Identifier that must occur in the file. */
  readonly name: string;
}

/** @returns the rows of docs/reference/limits.md, whose last column is `name` in `file`. */
export function limitRows(text: string): LimitRow[] {
  return [...text.matchAll(/^\|.*\| `([^`]+)` in `([^`]+)` \|$/gm)].map((match) => ({
    line: lineAt(text, match.index),
    name: match[1] ?? "",
    file: match[2] ?? "",
  }));
}

/** The name that a row of docs/reference/limits.md gives stands in the file that it gives. */
export function limitFindings(page: SourceFile, textOf: Known["textOf"]): Finding[] {
  return limitRows(page.text).flatMap(({ line, file, name }) => {
    if (textOf(file)?.includes(name) === true) return [];
    const message = `limits: ${name} is not in ${file}`;
    return [{ path: page.path, line, message, remedy: "name where the bound stands now" }];
  });
}
