/**
 * Global setup of the cluster tests. It provides a compiled dist/ and the control plane binaries.
 */
import { setup as build } from "../support/build-once.ts";
import { removeAbandoned } from "./cluster.ts";
import { findPrograms } from "./programs.ts";

/** Runs once for all files, so that no test waits for a build. */
export async function setup(): Promise<void> {
  build();
  await findPrograms((line) => process.stderr.write(`${line}\n`));
}

/** The shared control plane ended with its process and left its folder. */
export function teardown(): void {
  removeAbandoned();
}
