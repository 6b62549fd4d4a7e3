import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { NodeConfigSchema } from "../../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { silentLogger } from "../../../../runtime/index.ts";
import { loadCredentials } from "../../../../sidecar/node/identity.ts";

function credentials(identity: { noCa: boolean; caFile?: string }) {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => warnings.push(text) };
  const name = { clusterId: "test", namespace: "test", nodeId: "a" };
  const made = loadCredentials(create(NodeConfigSchema, { ...name, identity }), Date.now(), logger);
  return { made, warnings };
}

test("noCa warns at every start", async () => {
  const { made, warnings } = credentials({ noCa: true });
  expect(await made).toMatchObject({ noCa: true });
  expect(warnings).toEqual([expect.stringContaining("identity.noCa")]);
});

test("noCa together with a caFile is refused, so that neither wins silently", async () => {
  const { made } = credentials({ noCa: true, caFile: "/ca.pem" });
  await expect(made).rejects.toMatchObject({
    code: "IDENTITY_INVALID",
    message: expect.stringMatching(/identity\.noCa and identity\.caFile/),
  });
});
