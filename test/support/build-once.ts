import { spawnSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";

const scratch = join(import.meta.dirname, "../../tmp");

/** The folder with the npm packages of the latest build, once a test has packed them. */
export const packedFolder = join(scratch, "packages");

/**
 * Builds dist/ before the first test, because tests with processes run what ships. A type error is
 * printed but does not stop the run: JavaScript is emitted all the same, and test/tidy fails.
 */
export function setup(): void {
  // Vitest loads this file once for each project of a run.
  if (process.env["SPILLWAY_TESTS_BUILT_BY"] === String(process.pid)) return;
  process.env["SPILLWAY_TESTS_BUILT_BY"] = String(process.pid);
  // Child processes inherit it, and then compile each module only once.
  process.env["NODE_COMPILE_CACHE"] ??= join(scratch, "compile-cache");
  rmSync(packedFolder, { force: true, recursive: true });
  const { error } = spawnSync("npm", ["run", "--silent", "build"], { stdio: "inherit" });
  if (error !== undefined) throw error;
}
