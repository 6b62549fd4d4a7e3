/**
 * Runs a node in a process that a test can kill or freeze. Fork it as
 * `peer-process.ts CREDENTIALS_JSON [PORT]`. It listens and reports its port over IPC. With PORT,
 * it dials the node `near` there.
 */
import { realClock, realTimers, silentLogger } from "../../../../runtime/index.ts";
import { ConnectionManager } from "../../../../sidecar/peers/transport/index.ts";
import {
  type CredentialOptions,
  createWebTransportFactory,
} from "../../../../sidecar/peers/transport/webtransport/index.ts";

const [, , json = "", port] = process.argv;
const factory = await createWebTransportFactory({
  credentials: JSON.parse(json) as CredentialOptions,
  logger: silentLogger,
});
const transport = new ConnectionManager(
  { factory, clock: realClock, timers: realTimers, logger: silentLogger },
  { local: { clusterId: "test", namespace: "test", nodeId: "far", incarnation: Date.now() } },
);
const address = await transport.listen({ host: "127.0.0.1", port: 0 });
if (port !== undefined) {
  await transport.dial({ nodeId: "near", host: "127.0.0.1", port: Number(port) });
}
process.on("disconnect", () => process.exit(0));
process.send?.(address.port);
