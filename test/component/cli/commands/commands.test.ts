import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { parse } from "yaml";
import { runCommandLine } from "../../../../cli/commands/command-line.ts";
import { SharedTable } from "../../../../sidecar/sessions/shm/index.ts";
import { shmTable } from "../../../support/shm-folder.ts";
import { spillway } from "../../../support/up-process.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { writeFolder } from "../../../support/example-folder.ts";
import { facts, withFacts } from "../../../unit/cli/message-facts.ts";

/** What `spillway` does with these arguments, without a process of its own. */
async function run(...args: readonly string[]) {
  const stdout = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  const written = ({ mock }: typeof stdout): string => mock.calls.map(([text]) => text).join("");
  try {
    const code = await runCommandLine({
      env: { ...process.env, XDG_RUNTIME_DIR: temporaryFolder() },
      argv: [process.execPath, "spillway", ...args],
      cwd: process.cwd(),
      isTerminal: false,
    });
    return { code, stdout: written(stdout), stderr: written(stderr) };
  } finally {
    stdout.mockRestore();
    stderr.mockRestore();
  }
}

test("the program's --help lists the commands and the exit codes", () => {
  const { code, stdout } = spillway(["--help"], temporaryFolder());
  expect(code).toBe(0);
  for (const word of [
    "up",
    "status",
    "contract",
    "send",
    "explain",
    "redrive",
    "check",
    "Exit codes:",
  ]) {
    expect(stdout).toContain(word);
  }
});

test("the program exits with the exit code of its command", () => {
  const { code, stdout, stderr } = spillway(["explain", ".", "t"], temporaryFolder());
  expect([code, stdout]).toEqual([2, ""]);
  expect(stderr).toContain('nothing runs in "."');
});

test("--version prints the package's version", async () => {
  const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
  expect(await run("--version")).toMatchObject({ code: 0, stdout: `${version}\n` });
});

test.each([
  [["stat"], "unknown command 'stat'"],
  [["up"], "missing required argument 'folder'"],
  [["up", "a", "--jsn"], "unknown option '--jsn'"],
  [["up", "a", "--relief", "2"], facts('"2"', "1", "3 to 9")],
  [["status"], facts("0 arguments", "FOLDER", "-n NAMESPACE")],
  [["status", "a", "-n", "b"], facts("1 argument", "none")],
  [["status", "-n", "B_"], facts("B_", "namespace")],
  [["send", "a", "{}"], "FOLDER (or -n NAMESPACE) DEMAND JSON"],
  [["explain", "-n", "shop"], facts("0 arguments", "JOB_ID")],
  [["check", "--kubeconfig", "/nowhere"], "kubeconfig: /nowhere cannot be read"],
  [["redrive", "a"], "FOLDER (or -n NAMESPACE) DEMAND"],
  [["redrive", "a", "b", "--all", "--limit", "-1"], facts("-1", "whole number")],
  [["cancel", "a", "b", "--limit", "5"], "--all"],
  [["cancel", "a", "b", "--kind", ""], "--all"],
  [["discard", "a", "b", "--kind", "mail", "--tenant", ""], "--all"],
  [["cancel", "a", "b", "--all", "--with-batches"], "id"],
  [["cancel", "a", "b", "--state", "dead"], facts("dead", "ready", "running")],
  [["jobs", "a", "--older-than", "soon"], "--older-than"],
  [["console", "."], 'nothing runs in "."'],
  [["jobs", ".", "b"], 'nothing runs in "."'],
  [["jobs", "a", "b", "c"], "FOLDER (or -n NAMESPACE) DEMAND"],
  [["jobs", "a", "--state", "gone"], facts("gone", "ready", "dead")],
  [["redrive", ".", "b", "--all"], 'nothing runs in "."'],
  [["send", "a", "b", "{}", "--wait", "301"], facts("301", "0 to 300")],
  [["send", ".", "b", "{bad"], "JSON is malformed"],
  [["send", ".", "b", "{}"], 'nothing runs in "."'],
  [["status", "/nowhere"], facts("/nowhere", "not exist", "folder")],
  [["table", "/nowhere/sessions"], facts("no table", "/nowhere/sessions")],
  [["table", "/nowhere/sessions", "--remove"], facts("no table", "/nowhere/sessions")],
])("spillway %j is refused with exit 2", async (args, words) => {
  const { code, stdout, stderr } = await run(...args);
  expect([code, stdout]).toEqual([2, ""]);
  expect(stderr).toMatch(words);
});

describe("init", () => {
  test("writes a folder that `spillway up` can run, and prints the command", async () => {
    const folder = join(temporaryFolder(), "shop");
    const { code, stdout } = await run("init", folder);
    expect([code, stdout]).toEqual([0, expect.stringContaining(`spillway up --watch ${folder}\n`)]);
    // The package cannot be found from there.
    expect(stdout).toMatch(facts("library spillway", "install"));
    expect(JSON.parse(readFileSync(join(folder, "package.json"), "utf8"))).toMatchObject({
      type: "module",
    });
    expect((await run("contract", folder)).code).toBe(0);
  });

  test.for([
    ["typescript", ["package.json", "producer.ts", "worker.ts"]],
    ["python", ["producer.py", "worker.py"]],
  ] as const)("writes no file of another language than %s", async ([language, programs]) => {
    const folder = temporaryFolder();
    await run("init", folder, "--language", language);
    const manifests = ["apps.yaml", "capability.yaml", "demand.yaml"];
    expect(readdirSync(folder).sort()).toEqual([...manifests, ...programs]);
  });

  test("names the Python client only if the folder has no environment", async () => {
    const bare = temporaryFolder();
    const prepared = temporaryFolder();
    mkdirSync(join(prepared, ".venv"));
    expect((await run("init", bare, "--language", "python")).stdout).toContain("spillway-client");
    const { code, stdout } = await run("init", prepared, "--language", "python");
    expect([code, stdout]).toEqual([0, expect.not.stringContaining("spillway-client")]);
  });

  test("accepts an empty repository, and refuses a folder that has files", async () => {
    const folder = temporaryFolder();
    mkdirSync(join(folder, ".git"));
    expect((await run("init", folder)).code).toBe(0);
    const { code, stdout, stderr } = await run("init", folder);
    expect([code, stdout]).toEqual([2, ""]);
    expect(stderr).toMatch(facts("not empty", "another name"));
    const file = join(folder, "apps.yaml");
    expect((await run("init", file)).stderr).toContain(`${file} cannot be written: `);
  });

  test("writes no package.json inside this package", async () => {
    mkdirSync("tmp", { recursive: true });
    const folder = mkdtempSync("tmp/init-");
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const { stdout } = await run("init", folder);
    expect(stdout).not.toContain("install");
    expect(existsSync(join(folder, "package.json"))).toBe(false);
  });
});

test("table prints numbers as text or JSON, and --remove prints what it removed", async () => {
  const file = shmTable();
  const request = { entryCount: 10_000, entrySizeBytes: 128 };
  const table = await SharedTable.open({ file, request, isCreator: true });
  await table.close();
  const told = await run("table", file);
  expect([told.code, told.stdout]).toEqual([0, expect.stringContaining("entries    0 of 10")]);
  const { stdout: json } = await run("table", file, "--json");
  expect(JSON.parse(json)).toMatchObject({ generation: 1, entries: 0, processes: [{ slot: 0 }] });
  const { code, stdout } = await run("table", file, "--remove");
  expect([code, stdout]).toEqual([0, withFacts("removed", file, "1.7 MiB", "No process")]);
});

test("contract prints a ConfigMap manifest", async () => {
  const folder = writeFolder(temporaryFolder());
  const { code, stdout } = await run("contract", folder);
  expect(code).toBe(0);
  expect(parse(stdout)).toMatchObject({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "images" },
    binaryData: { "images.binpb": expect.stringMatching(/^[A-Za-z0-9+/]+=*$/) },
  });
});
