/** An AppServer over the real engine with a contract of pictures, for tests of the HTTP API. */
import { onTestFinished } from "vitest";
import { apiMetrics } from "../../../sidecar/http/metrics.ts";
import type { AppServer, AppServerOptions } from "../../../sidecar/http/server/app-server.ts";
import { createMetrics } from "../../../runtime/index.ts";
import { appServerOf, type ServerDependencies } from "../../support/app-server.ts";
import { descriptorSetOf } from "../../support/descriptor-set.ts";
import { NodeRig } from "../../support/node-rig.ts";

const descriptorSet = descriptorSetOf("pictures", {
  Job: { url: "string", width: "uint32", parts: "Job", order: "int64" },
  Picture: { image: "bytes", width: "uint32", order: "int64" },
});

/** Demand `pictures`, capability `resizer`, request `pictures.Job`, response `pictures.Picture`. */
export function picturesNode(): NodeRig {
  return new NodeRig({
    demand: "pictures",
    capability: "resizer",
    request: "pictures.Job",
    response: "pictures.Picture",
    descriptorSet,
  });
}

/** A server with its node and its metrics. */
export interface ApiFixture {
  readonly node: NodeRig;
  readonly server: AppServer;
  readonly app: AppServer["app"];
  readonly metrics: ReturnType<typeof createMetrics>;
}

/** Creates a fixture that is closed when the test ends. */
export async function apiFixture(
  overrides: ServerDependencies = {},
  options: AppServerOptions = {},
): Promise<ApiFixture> {
  const node = picturesNode();
  const metrics = createMetrics();
  const server = await appServerOf(
    node,
    { metrics: metrics.register(apiMetrics), ...overrides },
    options,
  );
  onTestFinished(() => server.close(0));
  return { node, server, app: server.app, metrics };
}
