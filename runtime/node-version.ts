/**
 * Whether this Node can run Spillway. Imported before everything else, by a Node of any age: it
 * must import nothing itself.
 */

/** As `engines` asks for, and what the package's own folder brings for its development. */
const leastMajor = 24;

/**
 * @param version as `process.versions.node`.
 * @returns why it cannot run here and what to do; undefined when it can.
 */
export function nodeVersionProblem(version: string): string | undefined {
  if (Number.parseInt(version, 10) >= leastMajor) return undefined;
  return (
    `Spillway needs Node ${leastMajor} or later, but this is ${version}. Install it. For ` +
    `npx and npm scripts in this folder, this is enough: npm install node@${leastMajor}`
  );
}
