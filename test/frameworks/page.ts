import { readFileSync } from "node:fs";
import { join } from "node:path";
import { top } from "../tidy/tree.ts";

/**
 * @returns a section of docs/sessions/redis.md with its subsections. @throws when it has none such.
 */
export function sectionOf(heading: string): string {
  const page = readFileSync(join(top, "docs/sessions/redis.md"), "utf8");
  const section = page.split("\n## ").find((it) => it.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`docs/sessions/redis.md has no section "${heading}"`);
  return section;
}
