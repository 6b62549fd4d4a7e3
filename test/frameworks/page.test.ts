/** docs/sessions/redis.md shows only what the applications in apps/ are tested with. */
import { expect, test } from "vitest";
import { blocksOf } from "../tidy/page-rules.ts";
import { readFiles } from "../tidy/tree.ts";
import { frameworks, oauth2Flags } from "./frameworks.ts";
import { sectionOf } from "./page.ts";

function withoutIndent(text: string): string {
  return text.replaceAll(/^\s+/gm, "");
}

test("each snippet in the docs is part of a tested application", () => {
  const texts = readFiles(/^test\/frameworks\/apps\//).map(({ text }) => withoutIndent(text));
  const snippets = blocksOf(sectionOf("Frameworks")).map(({ text }) => withoutIndent(text));
  const others = snippets.filter((snippet) => !texts.some((text) => text.includes(snippet)));
  expect(others).toEqual([oauth2Flags]);
});

test("the tag paths in the docs are those that the tested applications use", () => {
  const rows = sectionOf("Sign out everywhere").matchAll(/^\| [^|]+ \| `([^`]+)` \|/gm);
  const tested = frameworks.flatMap(({ tagPath }) => tagPath ?? []);
  expect(new Set([...rows].map(([, path]) => path))).toEqual(new Set(tested));
});

test("the versions in the docs are those that the tests install", () => {
  const files = readFiles(/^\.ci\/install$|^test\/frameworks\/apps\/.*(package\.json|\.txt)$/);
  const versions = sectionOf("Frameworks").match(/(?<=[|,] )\d+\.\d+\.\d+/g) ?? [];
  expect(versions.length).toBeGreaterThan(0);
  expect(versions.filter((it) => !files.some(({ text }) => text.includes(it)))).toEqual([]);
});
