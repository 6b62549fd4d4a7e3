/**
 * The programs of docs/sessions/sign-out.md, direct.md and passport.md run under `spillway up`,
 * unchanged except for their ports. Each application gets its own tier.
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
const installed = usersFolder(["express", "express-session", "passport", "passport-local"]);

/** A thief copies the cookie of the laptop, at which the password is then changed. */
const changeOfPassword = `
curl -s -c laptop -X POST 'http://127.0.0.1:3000/sign-in?user=dora'
curl -s -c phone -X POST 'http://127.0.0.1:3001/sign-in?user=dora'
cp laptop thief
curl -s -b laptop -c laptop -X POST http://127.0.0.1:3000/change-password
curl -s -b laptop http://127.0.0.1:3001/
curl -s -b phone http://127.0.0.1:3001/
curl -s -b thief http://127.0.0.1:3001/
`;

describe("in TypeScript", () => testPages("ts", "shop.ts", () => process.execPath));
skipUnless(hasPython(), needsPython)("in Python", () => testPages("python", "shop.py", pythonPath));

/** The laptop signs out, and the phone signs in. The laptop returns after a revocation. */
const signOutsAndIns = `
curl -s -b laptop -c laptop -X POST http://127.0.0.1:3000/sign-out
curl -s -b phone -c phone -d 'username=ann&password=sesame' http://127.0.0.1:3001/sign-in
for device in laptop phone; do curl -s -b $device http://127.0.0.1:3000/; done
curl -s -b phone -X POST http://127.0.0.1:3001/sign-out-everywhere
curl -s -b laptop -c laptop -d 'username=ann&password=sesame' http://127.0.0.1:3000/sign-in
for device in laptop phone; do curl -s -b $device http://127.0.0.1:3000/; done
`;

describe("with Passport", () => {
  const block = sectionOf("passport.md", "An application with Passport");
  const { runCommands } = runShop("shop.ts", block("ts"), () => process.execPath);

  test("a change of the password and a sign-out everywhere end the sessions of a user", () => {
    expect(runCommands(block("sh"))).toBe(block("text"));
    expect(runCommands(signOutsAndIns)).toBe("nobody\nann\nann\nnobody");
  });
});

/** Runs an application for the tests of a group. */
function runShop(file: string, text: string, interpreter: () => string) {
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
    writeFileSync(join(folder, file), text);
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

  return {
    runCommands: (commands: string): string => {
      const local = commands.replaceAll(/:300([01])\b/g, (_, at) => `:${ports[Number(at)]}`);
      return run("sh", "-ec", local);
    },
    runProgram: (program: string): string => {
      writeFileSync(join(folder, `example-${file}`), program);
      return run(interpreter(), `example-${file}`);
    },
  };
}

function testPages(language: string, file: string, interpreter: () => string): void {
  const { runCommands, runProgram } = runShop(file, shop(language), interpreter);

  test("a sign-out everywhere ends the sessions of one user at both replicas", () => {
    expect(runCommands(shop("sh"))).toBe(shop("text"));
  });

  test("a change of the password ends all sessions of a user but the new one", () => {
    expect(runCommands(changeOfPassword)).toBe("dora\nnobody\nnobody");
  });

  test.each([
    ["sign-out.md", "List the devices of a user"],
    ["direct.md", "Store and read a session"],
    ["direct.md", "Change a session safely"],
  ])("the program of %s, %s, prints the documented output", (name, heading) => {
    const block = sectionOf(name, heading);
    expect(runProgram(block(language))).toBe(block("text"));
  });
}
