/** Reads the sidebar from docs/README.md: each `## Section` with its lines `- [Title](path)`. */
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path/posix";
import { indexPage, sitePathOf } from "./pages.ts";

/** A section or a page of the sidebar, in the shape that Rspress takes. */
type Entry =
  | { text: string; link: string }
  | { text: string; link?: string; items: Entry[]; collapsed: boolean };

/** @returns the links that begin a list's item or a table's row, with paths from the top. */
export function listedIn(page: string, text: string): { text: string; path: string }[] {
  return [...text.matchAll(/^[-|] \[(.+?)\]\(([^)#]+)/gm)].map(([, title = "", target = ""]) => ({
    text: title,
    path: join(dirname(page), target),
  }));
}

/** The page that stands for the runbooks. Its tables link to each of them. */
const troubleshootingPage = "docs/operations/what-can-break.md";

/** @returns the pages below a page: those that a folder's README lists, or the runbooks. */
export function pagesUnder(page: string, text: string): { text: string; path: string }[] {
  if (page.startsWith("docs/") && basename(page) === "README.md") return listedIn(page, text);
  if (page !== troubleshootingPage) return [];
  const links = text.match(/\[Spillway\w+\]\(\.\.\/runbooks\/[^)#]+/g) ?? [];
  return [...new Set(links)].toSorted().flatMap((link) => listedIn(page, `- ${link}`));
}

/** @param top the repository's folder. */
export function sidebarOf(top: string): Entry[] {
  const read = (page: string): string => readFileSync(join(top, page), "utf8");
  const entryOf = ({ text, path }: { text: string; path: string }): Entry => {
    const link = sitePathOf(path).replace(/(index)?\.md$/, "");
    const items = pagesUnder(path, read(path)).map(entryOf);
    return items.length === 0 ? { text, link } : { text, link, items, collapsed: true };
  };
  const sections = read(indexPage).split(/^## /m).slice(1);
  return sections.map((section) => ({
    text: section.slice(0, section.indexOf("\n")),
    items: listedIn(indexPage, section).map(entryOf),
    collapsed: false,
  }));
}
