/**
 * The programs of docs/sessions/sign-out.md and docs/sessions/direct.md run under `spillway up`,
 * unchanged except for their ports. Each language gets its own tier.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { reservePort } from "../support/ports.ts";
import { hasPython, needsPython, pythonPath } from "../support/python.ts";
import { repository, startFolder } from "../support/running-folder.ts";
import { skipUnless } from "../support/skip-unless.ts";
import { blocksOf } from "../tidy/page-rules.ts";

/** @returns a function that finds a block of a section, by default the first of its language. */
function sectionOf(name: string, heading: string) {
  const page = readFileSync(join(repository, "docs/sessions", name), "utf8");
  const blocks = blocksOf(page.split(/^## /m).find((it) => it.startsWith(`${heading}\n`)) ?? "");
  return (language: string, index = 0): string => {
    const block = blocks.filter((it) => it.language === language)[index];
    if (block === undefined) throw new Error(`"${heading}" lacks a block of ${language}`);
    return block.text;
  };
}

const shop = sectionOf("sign-out.md", "A complete application");
const installed = usersFolder(["express", "express-session"]);

test("the examples of both pages use the same SessionTier", () => {
  expect(sectionOf("direct.md", "# Use sessions directly")("yaml")).toBe(shop("yaml"));
});

describe("in TypeScript", () => testPages("ts", "shop.ts", () => process.execPath));
skipUnless(hasPython(), needsPython)("in Python", () => testPages("python", "shop.py", pythonPath));

function testPages(language: string, file: string, interpreter: () => string): void {
  let folder = "";
  let ports: number[] = [];
  let env: NodeJS.ProcessEnv = {};

  beforeAll(async () => {
    folder = mkdtempSync(join(installed, "shop-"));
    const port = await reservePort();
    const tier = shop("yaml").replace("redis:", `redis:\n    port: ${await reservePort()}`);
    const apps = shop("yaml", 1).replace("node, shop.ts", `${interpreter()}, ${file}`);
    writeFileSync(join(folder, "tier.yaml"), tier);
    writeFileSync(join(folder, "apps.yaml"), apps.replace("3000", String(port)));
    writeFileSync(join(folder, file), shop(language));
    const up = await startFolder(folder, port);
    const replicas = up.status().programs.filter(({ name }) => name === "shop");
    ports = replicas.map((it) => it.port ?? 0);
    await eventually(() => fetch(`http://127.0.0.1:${ports[1]}/`));
    const variables = readFileSync(`/proc/${replicas[0]?.pid}/environ`, "utf8").split("\0");
    env = Object.fromEntries(variables.map((it) => it.split(/=(.*)/s)));
    return () => up.remove();
  }, 180_000);

  function run(program: string, ...args: string[]): string {
    const { stdout, stderr } = spawnSync(program, args, { cwd: folder, env, encoding: "utf8" });
    return (stdout + stderr).trim();
  }

  test.each([
    ["a sign-out everywhere ends the sessions of one user at both replicas", shop],
    [
      "a change of the password ends all sessions of a user but the new one",
      sectionOf("sign-out.md", "Keep the current browser signed in"),
    ],
  ])("%s", (_, block) => {
    const commands = block("sh").replaceAll(/:300([01])\b/g, (_, at) => `:${ports[Number(at)]}`);
    expect(run("sh", "-ec", commands)).toBe(block("text"));
  });

  test.each([
    ["sign-out.md", "List the devices of a user"],
    ["direct.md", "Store and read a session"],
    ["direct.md", "Change a session safely"],
  ])("the program of %s, %s, prints the documented output", (name, heading) => {
    const block = sectionOf(name, heading);
    writeFileSync(join(folder, `example-${file}`), block(language));
    expect(run(interpreter(), `example-${file}`)).toBe(block("text"));
  });
}
