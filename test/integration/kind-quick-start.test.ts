/** The script runs with stand-ins for its four programs. Pod tests run its last part for real. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../support/temporary-folder.ts";
import { top } from "../tidy/tree.ts";

/** @param failing the program that exits with 1. */
function runScript(failing?: string) {
  const folder = temporaryFolder();
  const log = join(folder, "calls");
  for (const name of ["docker", "kind", "kubectl", "helm"]) {
    const script = `#!/bin/sh\necho ${name} "$@" >> ${log}\nexit ${name === failing ? 1 : 0}\n`;
    writeFileSync(join(folder, name), script, { mode: 0o755 });
  }
  const env = { PATH: `${folder}:${process.env["PATH"]}` };
  const ended = spawnSync(join(top, "examples/kind/up.sh"), { cwd: folder, env, encoding: "utf8" });
  return { ...ended, calls: readFileSync(log, "utf8") };
}

test("the quick start builds and loads each image, and names only files that exist", () => {
  const { status, calls } = runScript();
  expect(status).toBe(0);
  const dockerfile = readFileSync(join(top, "Dockerfile"), "utf8");
  for (const target of ["operator", "sidecar", "example"]) {
    expect(dockerfile).toMatch(new RegExp(`^FROM .* AS ${target}$`, "m"));
    expect(calls).toMatch(new RegExp(`^docker build --target ${target} `, "m"));
    expect(calls).toMatch(new RegExp(`^kind load .* spillway-${target}:\\d`, "m"));
  }
  const paths = calls.match(/(?<= )(examples|helm)\/\S+/g) ?? [];
  expect(paths.map((path) => existsSync(join(top, path)))).toEqual([true, true, true]);
});

test("a quick start that fails says how to remove its cluster", () => {
  const { status, stderr } = runScript("helm");
  expect(status).toBe(1);
  expect(stderr).toContain("kind delete cluster --name spillway-example");
});
