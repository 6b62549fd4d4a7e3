/** The programs of docs/sessions/sessions.md run as they stand there, but for port and table. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { check, schemas } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
import { repository } from "../support/running-folder.ts";
import { Browser } from "../support/session-apps.ts";
import { shmTable } from "../support/shm-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";

const cwd = usersFolder([
  "express",
  "express-session",
  "fastify",
  "@fastify/cookie",
  "@fastify/session",
]);
const page = readFileSync(join(repository, "docs/sessions/sessions.md"), "utf8");
const programs = blocksOf(page).filter(({ language }) => language === "ts");

test("each SessionTier in the sessions docs is valid", () => {
  const manifests = blocksOf(page).filter(({ language }) => language === "yaml");
  expect(manifests).not.toEqual([]);
  for (const { text } of manifests) {
    expect(check(schemas.SessionTier, parse(text))).toMatchObject({ ok: true });
  }
});

test.each([
  ["without a framework", "getLocal", "ann\nrevoked { tag: 'ann' }\nnobody\n"],
  ["with a user's devices", "handle", "laptop, phone\n1\n"],
])("the program %s prints the documented output", (_what, part, printed) => {
  const text = programs.find((block) => block.text.includes(part))?.text ?? "";
  const program = text.replace("/dev/shm/shop", shmTable());
  const args = ["--input-type=module-typescript", "--eval", program];
  const output = execFileSync(process.execPath, args, { cwd, encoding: "utf8" });
  expect(output).toBe(printed);
});

test.each(["express-session", "@fastify/session"])(
  "the documented program with %s signs a user in",
  async (name) => {
    const text = programs.find((block) => block.text.includes(`from "${name}"`))?.text ?? "";
    const port = await reservePort();
    const program = text.replace("3000", String(port)).replace("/dev/shm/shop", shmTable());
    const args = ["--input-type=module-typescript", "--eval", program];
    const child = spawn(process.execPath, args, { cwd, stdio: "inherit" });
    const ended = once(child, "exit");
    onTestFinished(async () => {
      child.kill();
      await ended;
    });
    const browser = new Browser();
    const get = (path: string): Promise<string> => browser.text(`http://localhost:${port}${path}`);
    expect(await eventually(() => get("/"), { what: "its answer" })).toBe("nobody");
    await get("/sign-in");
    expect(await get("/")).toBe("ann");
  },
);
