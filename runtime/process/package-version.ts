import { readFileSync } from "node:fs";
import { findPackageJSON } from "node:module";

/** @returns the version in the nearest package.json, or `unknown`. */
export function packageVersion(): string {
  const file = findPackageJSON(import.meta.url);
  const found: unknown = file === undefined ? undefined : JSON.parse(readFileSync(file, "utf8"));
  return typeof found === "object" &&
    found !== null &&
    "version" in found &&
    typeof found.version === "string"
    ? found.version
    : "unknown";
}
