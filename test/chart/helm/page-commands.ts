/** Extracts the commands of a documentation page verbatim. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

/**
 * The commands under a heading, each on one line.
 * @throws {Error} when the page has no such heading, or no commands under it.
 */
export function commandsUnder(page: string, heading: string): string[] {
  return blocksUnder(page, heading, "sh").flatMap((text) =>
    text
      .replaceAll(/\\\n\s*/g, "")
      .trim()
      .split("\n"),
  );
}

/** Texts of the blocks of that language under a heading. @throws {Error} when there are none. */
export function blocksUnder(page: string, heading: string, language: string): string[] {
  const text = readFileSync(join(top, page), "utf8");
  const level = text.includes(`\n## ${heading}\n`) ? "##" : "###";
  const next = new RegExp(`\n#{2,${level.length}} `);
  const part = text.split(`\n${level} ${heading}\n`)[1]?.split(next)[0] ?? "";
  const blocks = blocksOf(part).filter((it) => it.language === language);
  if (blocks.length === 0) throw new Error(`${page} has no ${language} under "${heading}"`);
  return blocks.map((it) => it.text);
}
