import { readFileSync } from "node:fs";
import { join } from "node:path";
import { top } from "../tidy/tree.ts";

/** @returns a section of a page with its subsections. @throws when it has none such. */
export function sectionOf(heading: string, path = "docs/sessions/redis.md"): string {
  const page = readFileSync(join(top, path), "utf8");
  const section = page.split("\n## ").find((it) => it.startsWith(`${heading}\n`));
  if (section === undefined) throw new Error(`${path} has no section "${heading}"`);
  return section;
}
