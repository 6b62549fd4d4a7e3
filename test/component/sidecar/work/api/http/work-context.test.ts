import { expect, onTestFinished, test } from "vitest";
import { ProgramContract } from "../../../../../../sidecar/work/api/grpc/program-contract.ts";
import { contractOf } from "../../../../../../sidecar/work/api/http/work-context.ts";
import { createWorkService } from "../../../../../../sidecar/work/create-work-service.ts";
import { picturesNode } from "../../../api-fixture.ts";
import { appServerOf, nodeServiceOf } from "../../../../../support/app-server.ts";
import { NodeCluster } from "../../../../../support/node-cluster.ts";

test("the context returns the node's resolved contract instead of resolving it again", () => {
  const { work } = picturesNode();
  const found = contractOf(work, "demand", "pictures");
  expect(found.ok && found.value).toBe(work.contractOf("demand", "pictures"));
  expect(found.ok && found.value.request.typeName).toBe("pictures.Job");
});

test.for([
  ["demand", "demands/mails/jobs", /no Demand mails\. It has: none\..*worker.*spec\.selector/],
  ["capability", "capabilities/mails/pull", /no Capability mails\. It has: echo\..*spec\.selector/],
] as const)("an unknown %s has one refusal, which names the selector", async (row) => {
  const [owner, path, sentence] = row;
  const { node } = await new NodeCluster().start("worker", { capabilities: [{ name: "echo" }] });
  const work = createWorkService(node);
  const server = await appServerOf(nodeServiceOf(work));
  onTestFinished(() => server.close(0));
  const response = await server.app.inject({ method: "POST", url: `/v1/${path}`, payload: {} });
  const { code, detail } = response.json();
  expect(detail).toMatch(sentence);
  const refused = { ok: false, refusal: { code, detail } };
  expect(new ProgramContract(work, owner, "mails", undefined).current()).toEqual(refused);
  expect(work[owner]("mails")).toEqual(refused);
});
