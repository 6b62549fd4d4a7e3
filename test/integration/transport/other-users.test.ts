/** A sidecar that is restricted to one user's programs refuses the other users of its host. */
import { connect as connectTcp } from "node:net";
import { connect as connectTls } from "node:tls";
import { create } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import { NodeConfigSchema } from "../../../proto/gen/spillway/control/v1/node_config_pb.ts";
import { createLogger, createMetrics, Health } from "../../../runtime/index.ts";
import { startNode } from "../../../sidecar/node/index.ts";
import { createTestCluster } from "../../support/certificates.ts";

test("ownProgramsOnly allows a TLS handshake only with sidecars of the same user", async () => {
  const cluster = await createTestCluster();
  const { certificatePem: cert, privateKeyPem: key } = await cluster.leaf("a");
  const node = await startNode(
    create(NodeConfigSchema, {
      clusterId: cluster.clusterId,
      namespace: "test",
      nodeId: "a",
      ownProgramsOnly: true,
      listeners: { peer: { host: "127.0.0.1", port: 0 } },
    }),
    { demands: [], capabilities: [], descriptorSets: [], tiers: [] },
    {
      logger: createLogger({ level: "error" }),
      metrics: createMetrics(),
      health: new Health(),
      credentials: {
        certificate: { pem: cert },
        privateKey: { pem: key },
        authorities: [{ pem: cluster.ca.certificatePem }],
      },
    },
  );
  onTestFinished(() => node.close("the test is over"));
  const { port } = node.peerAddress;
  /** @returns whether the sidecar answers a greeting. */
  const isGreeted = async (localAddress: string): Promise<boolean> => {
    const socket = connectTcp({ port, host: "127.0.0.1", localAddress });
    const client = connectTls({ socket, key, cert, rejectUnauthorized: false });
    client.on("error", () => undefined);
    const ended = new Promise((resolve) => socket.once("close", resolve));
    await Promise.race([ended, new Promise((resolve) => client.once("secureConnect", resolve))]);
    const isAnswered = socket.bytesRead > 0;
    client.destroy();
    return isAnswered;
  };
  expect(await isGreeted("127.0.0.1")).toBe(true);
  // No sidecar of this user dials from there.
  expect(await isGreeted("127.0.0.2")).toBe(false);
});
