import { expect, test } from "vitest";
import { contractOf } from "../../../../../../sidecar/work/api/http/work-context.ts";
import { memoryNode } from "../../../../../support/api-fixture.ts";

test("the context returns the node's resolved contract instead of resolving it again", () => {
  const node = memoryNode();
  const found = contractOf(node, "demand", "pictures");
  expect(found.ok && found.value).toBe(node.contractOf("demand", "pictures"));
  expect(found.ok && found.value.request.typeName).toBe("pictures.Job");
});
