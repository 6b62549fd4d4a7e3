import { expect, test } from "vitest";
import { queryPods, maxQueriedPods } from "../../../../../cli/cluster/access/query-pods.ts";
import { ClusterError } from "../../../../../cli/cluster/cluster-error.ts";
import type { Pod } from "../../../../../cli/cluster/resources.ts";

function podsOf(count: number): Pod[] {
  return Array.from({ length: count }, (_, index) => ({ metadata: { name: `web-${index}` } }));
}

test("the first hundred pods are queried, eight at a time", async () => {
  let asking = 0;
  let most = 0;
  const { results, queryError } = await queryPods(podsOf(150), async ({ metadata }) => {
    asking += 1;
    most = Math.max(most, asking);
    await Promise.resolve();
    asking -= 1;
    return metadata.name;
  });
  expect([...results.values()]).toEqual(
    podsOf(maxQueriedPods).map(({ metadata }) => metadata.name),
  );
  expect(most).toBe(8);
  expect(queryError).toBeUndefined();
});

test("an error that applies to all pods stops the queries, and is reported once", async () => {
  const forbidden = new ClusterError("FORBIDDEN", { text: "you may not", remedy: "Ask." });
  let asked = 0;
  const seen = await queryPods(podsOf(100), async () => {
    asked += 1;
    throw forbidden;
  });
  expect(seen).toEqual({ results: new Map(), queryError: forbidden });
  expect(asked).toBe(8);
});

test("a programming error is rethrown, not returned as a result", async () => {
  const bug = new TypeError("a bug");
  await expect(queryPods(podsOf(1), () => Promise.reject(bug))).rejects.toBe(bug);
});
