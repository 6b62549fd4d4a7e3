import type { ByteStream } from "../../../sidecar/peers/transport/index.ts";
import { type BenchPems, factoryOf } from "./bench-credentials.ts";
import { FrameReader, FrameWriter } from "./length-frames.ts";
import type { EchoSystem } from "./system.ts";

/** Our carrier with mutual TLS, alone: framed as the TCP beside it. */
export function carrierSystem(pems: BenchPems): EchoSystem {
  return {
    async serve() {
      const factory = await factoryOf(pems, "server");
      const listener = await factory.listen({ host: "127.0.0.1", port: 0 }, (carrier) => {
        carrier.onStream((stream) => {
          const writer = writerTo(stream);
          const reader = new FrameReader((message) => {
            writer.send(message);
          });
          stream.onBytes((chunk) => {
            reader.push(chunk);
          });
        });
      });
      return listener.address.port;
    },
    async connect(port) {
      const factory = await factoryOf(pems, "client");
      const target = { nodeId: "server", host: "127.0.0.1", port };
      const carrier = await factory.dial(target, AbortSignal.timeout(5_000));
      const stream = carrier.openStream();
      const writer = writerTo(stream);
      return {
        send: (message) => {
          writer.send(message);
        },
        onEcho: (listener) => {
          const reader = new FrameReader((message) => {
            listener(message.length);
          });
          stream.onBytes((chunk) => {
            reader.push(chunk);
          });
        },
        close: () => {
          carrier.close("the run is over");
        },
      };
    },
  };
}

function writerTo(stream: ByteStream): FrameWriter {
  const write = (bytes: Buffer) => {
    stream.write(bytes);
  };
  return new FrameWriter(write, true, stream.headroomBytes);
}
