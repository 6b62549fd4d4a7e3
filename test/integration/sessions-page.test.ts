/** Runs the programs of docs/sessions/ that need no sidecar, changing only their port and table. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { check, schemas } from "../../resources/index.ts";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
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

test("the program that reads without a promise prints the documented output", () => {
  const text = programs.find((block) => block.text.includes("getLocal"))?.text ?? "";
  const program = text.replace("/dev/shm/shop", shmTable());
  const args = ["--input-type=module-typescript", "--eval", program];
  const output = execFileSync(process.execPath, args, { cwd, encoding: "utf8" });
  expect(output).toBe("ann nobody\n");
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
