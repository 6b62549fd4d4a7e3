/** Writes the differences between stores, which the scenarios list, into hand-written pages. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { differences } from "../../test/scenarios/differences.ts";
import { top } from "../../test/tidy/tree.ts";
import { table } from "./page-table.ts";

const marked =
  /(<!-- made from test\/scenarios\/differences\.ts -->\n)[^]*?(<!-- end of differences -->)/;

/** @returns the page with the current table. @throws {Error} if it has no place for one. */
export function pageWithDifferences(path: string, store: keyof typeof differences): string {
  const page = readFileSync(join(top, path), "utf8");
  if (!marked.test(page)) throw new Error(`${path} has nothing that matches ${String(marked)}`);
  const rows = differences[store].map(({ subject, text }) => [subject, text]);
  const current = table(["subject", "difference"], rows);
  return page.replace(
    marked,
    (_all, start: string, end: string) => `${start}\n${current}\n\n${end}`,
  );
}
