/** The blocks of the section about Django's tasks. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const page = readFileSync(join(top, "docs/jobs/keep-your-framework.md"), "utf8");
const section = page.split(/^## /m).find((it) => it.startsWith("Django's tasks\n")) ?? "";

/** A block belongs to the file whose name ends the paragraph before it. */
export const blocks = blocksOf(section).map((block) => ({
  ...block,
  file: /`([\w./]+)`:$/.exec(section.split("\n")[block.line - 3] ?? "")?.[1],
}));

/** @returns the only block of a language that belongs to no file. */
export function looseBlock(language: "sh" | "text" | "python"): string {
  const [block, ...others] = blocks.filter((it) => it.language === language && !it.file);
  if (block === undefined || others.length > 0) {
    throw new Error(`the tests expect one ${language} block without a file`);
  }
  return block.text;
}
