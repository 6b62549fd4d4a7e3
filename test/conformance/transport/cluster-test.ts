import { test } from "vitest";
import { Cluster } from "./cluster.ts";
import type { HarnessFactory } from "./harness.ts";

/** @returns `test` whose tests get a cluster of their own as `c`; it is closed after the test. */
export function clusterTest(create: HarnessFactory) {
  return test.extend("c", async ({ onTestFinished }) => {
    const cluster = new Cluster(await create());
    onTestFinished(() => cluster.close());
    return cluster;
  });
}
