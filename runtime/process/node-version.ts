/**
 * Checks the version of Node. This file runs first, on any old Node, so it must not import
 * anything.
 */

/** Matches `engines` in package.json. */
const minMajor = 24;

/**
 * @param version in the format of `process.versions.node`.
 * @returns an error message, or undefined if the version is supported.
 */
export function nodeVersionProblem(version: string): string | undefined {
  if (Number.parseInt(version, 10) >= minMajor) return undefined;
  return (
    `Spillway needs Node ${minMajor} or later, but this is ${version}. Install it. For ` +
    `npx and npm scripts in this folder, this is enough: npm install node@${minMajor}`
  );
}
