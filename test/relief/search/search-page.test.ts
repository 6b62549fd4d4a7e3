/** The snippets of docs/sessions/search.md run unchanged and in order, under `spillway up`. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { eventually } from "../../support/eventually.ts";
import { exampleProgram } from "../../integration/up/example-program.ts";
import { usersFolder } from "../../support/packed-package.ts";
import { reservePort } from "../../support/ports.ts";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { repository, runCli, startFolder } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { factsOf } from "../../integration/up/up-folder.ts";
import { blocksOf } from "../../tidy/page-rules.ts";

const page = readFileSync(join(repository, "docs/sessions/search.md"), "utf8");
const textsOf = (language: string): string[] =>
  blocksOf(page).flatMap((block) => (block.language === language ? [block.text] : []));
const [manifest = ""] = textsOf("yaml");
const [curl = "", commands = ""] = textsOf("sh");
const printed = textsOf("text");
const cwd = usersFolder([]);

skipUnless(hasPython(), needsPython)("docs/sessions/search.md", () => {
  test("each snippet prints the documented output, and a changed index is used at once", async () => {
    const folder = temporaryFolder();
    const port = await reservePort();
    const web = { name: "web", labels: { app: "web" }, command: ["node", "program.mjs"], port };
    const tier = manifest.replace("redis: {", `redis: { port: ${await reservePort()},`);
    writeFileSync(join(folder, "tier.yaml"), tier);
    writeFileSync(join(folder, "apps.yaml"), stringify({ apps: [web] }));
    writeFileSync(join(folder, "program.mjs"), exampleProgram);
    const up = await startFolder(folder, port);
    onTestFinished(() => up.remove());
    const { env } = factsOf(folder, "web-0");
    const run = (program: string, ...args: string[]): string => {
      const { stdout, stderr } = spawnSync(program, args, { cwd, env, encoding: "utf8" });
      return (stdout + stderr).trim();
    };
    const runPython = (text = ""): string => run(pythonPath(), "-c", text);
    const runSdk = (text: string): string =>
      run(process.execPath, "--input-type=module-typescript", "--eval", text);
    // The first program stores three sessions, and the last one revokes them.
    expect(textsOf("ts").map(runSdk)).toEqual(printed.slice(0, -1));
    expect(textsOf("python").map(runPython)).toEqual(printed.slice(0, -1));

    runPython(textsOf("python")[0]);
    expect(run("sh", "-c", curl).replace(/"[-\w]{32}"/, '"…"')).toBe(printed.at(-1));

    const spillway = `spillway() { "${process.execPath}" "${repository}/dist/cli/main.js" "$@"; }`;
    const output = spawnSync("sh", ["-ec", `${spillway}\n${commands}`], {
      cwd: folder,
      encoding: "utf8",
    });
    expect(output.stdout + output.stderr).toMatch(
      /^[-\w]{32}\n1 session matches\nended 1 session\n$/,
    );

    const ask = (query: string) =>
      runCli(["sessions", folder, "web", query, "--index", "sessions"]);
    expect(ask("@country:{fr}").stdout).toBe("0 sessions match\n");
    expect(ask("@land:{de}")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("Unknown field"),
    });
    writeFileSync(join(folder, "tier.yaml"), tier.replace("name: country", "name: land"));
    await eventually(() => ask("@land:{de}").stdout.includes("2 sessions match"));
  });
});
