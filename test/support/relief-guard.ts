/**
 * Two tiers of relief processes on two cores miss the deadlines of their leases. vitest.config.ts
 * sets the variable for the folders whose files run in parallel.
 * @throws {Error} in such a file.
 */
export function assertMayRunRelief(): void {
  if (process.env["TEST_FILES_RUN_IN_PARALLEL"] === undefined) return;
  throw new Error("this file starts relief processes. Move it to test/relief, where it runs alone");
}
