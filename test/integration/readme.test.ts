/** The files and commands of the README run unchanged with the packed packages. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { usersFolder } from "../support/packed-package.ts";
import { nameOf } from "../support/page-reader.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { blocksOf } from "../tidy/page-rules.ts";
import { top } from "../tidy/tree.ts";

const cwd = usersFolder();

/** Gives the former tenant a job to erase, runs the producer again, and prints what is left. */
const inspection = `
import { Demand } from "spillway";

const mails = new Demand("mails");
await mails.tenant("former").resume();
await mails.add({ to: "eve@former.example" }, { tenant: "former", delayMs: 3_600_000 });
await import("./producer.ts");
const { tenants } = await mails.tenants({ managed: true });
const { jobs: schedules } = await mails.list({ tenant: "pro", isSchedule: true });
const { jobs: former } = await mails.list({ tenant: "former" });
console.log(JSON.stringify({ tenants, schedules, former }));
`;

test("in the README, a small tenant passes the flood, and each call on a tenant acts", async () => {
  const page = readFileSync(join(top, "README.md"), "utf8");
  const blocks = blocksOf(page);
  for (const block of blocks.filter(({ language }) => language !== "sh")) {
    const name = nameOf(page, block) ?? expect.fail(`line ${block.line} is no file that runs`);
    writeFileSync(join(cwd, name), block.text);
  }
  // `npm install` makes this file.
  writeFileSync(join(cwd, "package.json"), "{}");
  const commands = blocks.findLast(({ language }) => language === "sh")?.text ?? "";
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("npm_"));
  const env = { ...Object.fromEntries(inherited), XDG_RUNTIME_DIR: temporaryFolder() };
  const shell = spawn("sh", ["-ec", commands], { cwd, env, detached: true });
  const closed = once(shell, "close");
  onTestFinished(async () => {
    process.kill(-Number(shell.pid), "SIGINT");
    await closed;
  });
  let output = "";
  for (const stream of [shell.stdout, shell.stderr]) stream.on("data", (it) => (output += it));

  await eventually(() => expect(output).toMatch(/worker-0 .*sent to ann@small.example/) ?? true);
  const before = output.slice(0, output.indexOf("ann@small.example"));
  expect(before.split("@big.example").length).toBeLessThan(500);
  await eventually(() => expect(output).toContain("producer-0 ended (exit code 0)") ?? true);
  expect(output).not.toContain("Warning");

  const [socket = ""] = globSync(join(env.XDG_RUNTIME_DIR, "*/producer-0.sock"));
  const { stdout } = await promisify(execFile)("node", ["--input-type=module", "-e", inspection], {
    cwd,
    env: { ...env, SPILLWAY_SOCKET: socket },
  });
  expect(JSON.parse(stdout)).toMatchObject({
    tenants: [
      { name: "pro", settings: { weight: 3, rateLimit: { perSecond: 50 } } },
      { name: "unpaid", pause: { reason: "open invoice" } },
    ],
    schedules: [{ schedule: { cron: "0 9 * * MON" } }],
    former: [],
  });
});
