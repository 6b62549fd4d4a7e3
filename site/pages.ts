/**
 * Turns the repository's Markdown into the folder that Rspress reads. The site has README.md, and
 * every page for users that a chain of links leads to. Links to other files go to the repository.
 */
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path/posix";
import { repository } from "../tools/release/destination.ts";

/** The page that lists all others. */
export const indexPage = "docs/README.md";

/** The entry pages of the API references, in the built site. */
export const references = {
  TypeScript: "api/typescript/index.html",
  Python: "api/python/spillway.html",
} as const;

/** Matches a fenced block or a code span, in which nothing is a link, or a link's target. */
const codeOrTarget = /(`+)([^]*?)\1|(?<=\]\()([^)\s]+)(?=\))/g;

/** Whether a page is for users. Decisions and the pages beside the code are for contributors. */
export function isOnSite(path: string): boolean {
  return /^(?!(docs\/decisions|sidecar|operator|test|site|tools)\/).*\.md$/.test(path);
}

/** @returns the path of a page or an image in the site: docs/jobs/steps.md → /jobs/steps.md. */
export function sitePathOf(path: string): string {
  if (path === indexPage) return "/contents.md";
  return `/${path.replace(/^docs\//, "").replace(/README\.md$/, "index.md")}`.toLowerCase();
}

/**
 * Copies the pages with their images, and rewrites their links. Rspress checks the anchors.
 * @param top the repository's folder.
 * @throws {Error} which lists every link and image whose file does not exist.
 */
export function copyPages(top: string, folder: string): void {
  const pages = new Set(["README.md", indexPage]);
  const dead: string[] = [];
  const rewrite = (page: string, target: string): string => {
    if (/^([a-z]+:|#)/.test(target)) return target;
    const [file = "", anchor = ""] = target.split(/(?=#)/);
    const named = normalize(join(dirname(page), file));
    const readme = join(named, "README.md");
    const path = existsSync(join(top, readme)) ? readme : named;
    if (!existsSync(join(top, path))) dead.push(`${page}: ${target} does not exist`);
    else if (isOnSite(path)) pages.add(path);
    else if (/\.(png|svg)$/.test(path))
      cpSync(join(top, path), join(folder, "public", sitePathOf(path)));
    else return `${repository}/blob/main/${path}${anchor}`;
    return sitePathOf(path) + anchor;
  };
  for (const page of pages) {
    const text = readFileSync(join(top, page), "utf8").replaceAll(
      codeOrTarget,
      (match, _ticks, code: string | undefined, target: string | undefined) => {
        if (target !== undefined) return rewrite(page, target);
        // The references are not in the repository, so a page can only name them there.
        return Object.values(references).some((it) => it === code) ? `[${match}](/${code})` : match;
      },
    );
    const copy = join(folder, sitePathOf(page));
    mkdirSync(dirname(copy), { recursive: true });
    writeFileSync(copy, text);
  }
  if (dead.length > 0) throw new Error(`Mend these links:\n${dead.join("\n")}`);
}
