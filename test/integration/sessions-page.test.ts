/** Runs the programs of the first guide on sessions, and those that need no sidecar. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { check, schemas } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
import { startFolder } from "../support/running-folder.ts";
import { Browser } from "../conformance/session-apps.ts";
import { shmTable } from "../support/shm-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { readFiles } from "../tidy/tree.ts";

const cwd = usersFolder([
  "express",
  "express-session",
  "fastify",
  "@fastify/cookie",
  "@fastify/session",
]);
const blocks = readFiles(/^docs\/sessions\//).flatMap(({ text }) => blocksOf(text));
const programs = blocks.filter(({ text }) => text.includes("/dev/shm/shop"));

test("each SessionTier in the sessions docs is valid", () => {
  const manifests = blocks.filter(({ text }) => text.includes("kind: SessionTier"));
  expect(manifests).not.toEqual([]);
  for (const { text } of manifests) {
    expect(check(schemas.SessionTier, parse(text))).toMatchObject({ ok: true });
  }
});

test.each([
  ["getLocal", "ann nobody"],
  ["prices", "3.20"],
])("the program with a bare table and %s prints the documented output", (word, printed) => {
  const text = programs.find((block) => block.text.includes(word))?.text ?? "";
  const program = text.replace("/dev/shm/shop", shmTable());
  const args = ["--input-type=module-typescript", "--eval", program];
  expect(execFileSync(process.execPath, args, { cwd, encoding: "utf8" })).toBe(`${printed}\n`);
});

test.each(["express-session", "@fastify/session"])(
  "the first guide's program with %s signs a user in at both replicas",
  async (name) => {
    const guide = readFiles(/^docs\/sessions\/sessions\.md/).flatMap(({ text }) => blocksOf(text));
    const blockWith = (word: string) => guide.find(({ text }) => text.includes(word))?.text ?? "";
    const folder = mkdtempSync(join(cwd, "shop-"));
    const port = await reservePort();
    const apps = blockWith("apps:").replace("3000", String(port)).replace("node", process.execPath);
    writeFileSync(join(folder, "tier.yaml"), blockWith("kind: SessionTier"));
    writeFileSync(join(folder, "apps.yaml"), apps);
    writeFileSync(join(folder, "shop.ts"), blockWith(`from "${name}"`));
    const up = await startFolder(folder, port);
    onTestFinished(() => up.remove());
    const [one, other] = up.status().programs.filter((it) => it.name === "shop");
    const browser = new Browser();
    const atOther = () => browser.text(`http://127.0.0.1:${other?.port}/`);
    expect(await eventually(atOther, { what: "its answer" })).toBe("nobody");
    expect(await browser.text(`http://127.0.0.1:${one?.port}/sign-in`)).toBe("welcome");
    expect(await atOther()).toBe("ann");
  },
  120_000,
);
