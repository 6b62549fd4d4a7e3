/**
 * Checks the version of Node. This file runs first, on any old Node, so it must not import
 * anything.
 */

/** The command runs TypeScript programs, and is tested with this version only. */
export const commandNodeVersion = "24";

/** It is the first version with `process.threadCpuUsage`. */
export const libraryNodeVersion = "22.19";

/**
 * @param version in the format of `process.versions.node`.
 * @returns an error message, or undefined if the version is at least `oldest`.
 */
export function nodeVersionProblem(version: string, oldest: string): string | undefined {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  const [oldestMajor = 0, oldestMinor = 0] = oldest.split(".").map(Number);
  if (major > oldestMajor || (major === oldestMajor && minor >= oldestMinor)) return undefined;
  return (
    `Spillway needs Node ${oldest} or later, but this is ${version}. Install it. For npx and ` +
    `npm scripts in this folder, this is enough: npm install node@${commandNodeVersion}`
  );
}
