/**
 * Checks the version of Node. This file runs first, on any old Node, so it must not import
 * anything.
 */

/** The major version that the library, the command and the sidecar need. */
export const nodeVersion = 26;

/**
 * @param version in the format of `process.versions.node`.
 * @returns an error message, or undefined if the version is new enough.
 */
export function nodeVersionProblem(version: string): string | undefined {
  if (Number.parseInt(version, 10) >= nodeVersion) return undefined;
  return (
    `Spillway needs Node ${nodeVersion} or later, but this is ${version}. Install it. For npx ` +
    `and npm scripts in this folder, this is enough: npm install node@${nodeVersion}`
  );
}
