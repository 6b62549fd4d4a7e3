/**
 * Packets travel in the frames that peers use (sidecar/peers/transport/frames/frame.ts), on channel
 * 0. A packet is a `message`, and a heartbeat is a `ping` that is not answered. Other types are
 * skipped, so that a newer version can add some.
 *
 * We chose this over HTTP/2, because the frame decoder is already tested against hostile input, and
 * a slow reader shows at its socket instead of being hidden by flow control.
 */
import { discoveryLimits } from "../discovery/index.ts";
import { frameType, lengthBytes, writeU32 } from "../transport/frames/frame.ts";
import { FrameDecoder } from "../transport/frames/frame-decoder.ts";

/** The type and the channel. */
const headerBytes = 2;
const maxFrameBytes = headerBytes + discoveryLimits.packetBytes;

export interface PacketReaderEvents {
  /** @param bytes A copy, which the receiver may retain. */
  readonly packet: (bytes: Uint8Array) => void;
  readonly heartbeat: () => void;
}

/** Splits a byte stream into packets. */
export class PacketReader {
  readonly #decoder: FrameDecoder;

  constructor(events: PacketReaderEvents) {
    this.#decoder = new FrameDecoder({
      sink: {
        onFrame: (type, _channel, body) => {
          if (type === frameType.message) events.packet(body.slice());
          else if (type === frameType.ping) events.heartbeat();
          return true;
        },
      },
      maxFrameBytes,
    });
  }

  /**
   * Decodes the next chunk. Invalid input never throws.
   * @returns the reason why the connection must be closed, if there is one.
   */
  push(chunk: Uint8Array): string | undefined {
    return this.#decoder.push(chunk)?.reason;
  }
}

export function packetFrame(bytes: Uint8Array): Uint8Array {
  return frame(frameType.message, bytes);
}

export function heartbeatFrame(): Uint8Array {
  return frame(frameType.ping, new Uint8Array(0));
}

function frame(type: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(lengthBytes + headerBytes + body.length);
  writeU32(bytes, 0, headerBytes + body.length);
  bytes[lengthBytes] = type;
  bytes.set(body, lengthBytes + headerBytes);
  return bytes;
}
