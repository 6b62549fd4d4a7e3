import { realClock, realTimers, silentLogger } from "../../../runtime/index.ts";
import {
  type RawConnectionFactory,
  ConnectionManager,
} from "../../../sidecar/peers/transport/index.ts";
import { type BenchPems, factoryOf } from "./bench-credentials.ts";
import type { EchoSystem } from "./system.ts";

/** What is measured: a channel of a PeerConnection, configured as the node uses it. */
export function peerSessionSystem(pems: BenchPems): EchoSystem {
  return {
    async serve() {
      const transport = transportOf("server", await factoryOf(pems, "server"));
      transport.onConnection((session) => {
        session.onStream((stream) => {
          stream.onMessage((channel, message) => {
            stream.send(channel, message);
          });
        });
      });
      const { port } = await transport.listen({ host: "127.0.0.1", port: 0 });
      return port;
    },
    async connect(port) {
      const transport = transportOf("client", await factoryOf(pems, "client"));
      const session = await transport.dial({ nodeId: "server", host: "127.0.0.1", port });
      const stream = session.openStream();
      const channel = stream.openChannel();
      return {
        send: (message) => {
          stream.send(channel, message);
        },
        onEcho: (listener) => {
          stream.onMessage((_channel, message) => {
            listener(message.length);
          });
        },
        close: () => {
          session.close("SHUTDOWN", "the run is over");
        },
      };
    },
  };
}

function transportOf(nodeId: string, factory: RawConnectionFactory): ConnectionManager {
  const components = { factory, clock: realClock, timers: realTimers, logger: silentLogger };
  const local = { clusterId: "test", namespace: "test", nodeId, incarnation: Date.now() };
  return new ConnectionManager(components, { local });
}
