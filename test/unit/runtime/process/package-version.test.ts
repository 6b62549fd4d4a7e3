import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { packageVersion } from "../../../../runtime/process/package-version.ts";

test("packageVersion returns the version in package.json", () => {
  const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
  expect(packageVersion()).toBe(version);
});
