/**
 * Packets as the frames that peers use (`sidecar/peers/transport/frames/frame.ts`), on channel 0: a
 * packet is a `message`, a sign of life a `ping` that nobody answers. Frames of other types are
 * skipped, so that a newer end may send more. Chosen over HTTP/2, which Node has too: frames need
 * one decoder whose bounds and hostile inputs are tested already, and a slow reader shows at its
 * socket instead of behind windows.
 */
import { discoveryLimits } from "../discovery/index.ts";
import { frameType, lengthBytes, writeU32 } from "../transport/frames/frame.ts";
import { FrameDecoder } from "../transport/frames/frame-decoder.ts";

/** Type and channel. */
const headBytes = 2;
const maxFrameBytes = headBytes + discoveryLimits.packetBytes;

/** What a reader tells. */
export interface PacketReaderEvents {
  /** @param bytes a copy: may be kept. */
  readonly packet: (bytes: Uint8Array) => void;
  readonly signOfLife: () => void;
}

/** Cuts a byte stream into packets. */
export class PacketReader {
  readonly #decoder: FrameDecoder;

  constructor(events: PacketReaderEvents) {
    this.#decoder = new FrameDecoder({
      sink: {
        onFrame: (type, _channel, body) => {
          if (type === frameType.message) events.packet(body.slice());
          else if (type === frameType.ping) events.signOfLife();
          return true;
        },
      },
      maxFrameBytes,
    });
  }

  /**
   * Takes the next bytes; never throws for what is in them.
   * @returns why the connection is to be ended, a clause; undefined while all is well.
   */
  push(chunk: Uint8Array): string | undefined {
    return this.#decoder.push(chunk)?.reason;
  }
}

/** A packet as a frame. */
export function packetFrame(bytes: Uint8Array): Uint8Array {
  return frame(frameType.message, bytes);
}

/** A sign of life as a frame. */
export function signOfLifeFrame(): Uint8Array {
  return frame(frameType.ping, new Uint8Array(0));
}

function frame(type: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(lengthBytes + headBytes + body.length);
  writeU32(bytes, 0, headBytes + body.length);
  bytes[lengthBytes] = type;
  bytes.set(body, lengthBytes + headBytes);
  return bytes;
}
