import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { nodeVersion, nodeVersionProblem } from "../../../../runtime/process/node-version.ts";
import { repository } from "../../../support/running-folder.ts";

test("a version is compared by its numbers, and an older one gets an error message", () => {
  for (const version of ["26.0.0", "26.10.1", "100.1.0"]) {
    expect(nodeVersionProblem(version)).toBeUndefined();
  }
  expect(nodeVersionProblem("25.9.0")).toMatch(/Node 26 .*25\.9\.0/);
  expect(nodeVersionProblem("8.17.0")).toMatch(/Node 26 .*8\.17\.0/);
});

/** An older Node lacks this, and a package that needs it fails as soon as it runs. */
const older = `
  import zlib from "node:zlib";
  Object.defineProperty(process, "versions", { value: { node: "20.20.2" } });
  Object.defineProperty(zlib, "createZstdDecompress", { value: undefined });`;

test.each([
  ["the command", "cli/main.js", 2],
  ["a program that imports the package", "library/index.js", 1],
])(
  "%s exits with the version error on an older Node, before it uses newer APIs",
  (_, file, code) => {
    const hooks = ["--import", `data:text/javascript,${encodeURIComponent(older)}`];
    const args = [...hooks, join(repository, "dist", file)];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    expect([status, stdout]).toEqual([code, ""]);
    expect(stderr).toContain(nodeVersionProblem("20.20.2"));
  },
);

test("package.json requires that Node, and has it as a dev dependency", () => {
  const { engines, devDependencies } = JSON.parse(
    readFileSync(join(repository, "package.json"), "utf8"),
  ) as { engines: { node: string }; devDependencies: { node: string } };
  expect(engines.node).toBe(`>=${nodeVersion}`);
  expect(nodeVersionProblem(devDependencies.node)).toBeUndefined();
});
