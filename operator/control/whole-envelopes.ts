/**
 * Messages of a stream as whole pieces. The library's decoder looks at all pieces of an unfinished
 * message for each new one: who sends a message byte by byte would take seconds of the process.
 * Source: Connect protocol, "Streaming RPCs": a byte of flags, four of length, and the message.
 */
import { Http2ServerRequest } from "node:http2";
import type { Readable } from "node:stream";
import { ByteBuffer } from "../../runtime/pure/byte-buffer.ts";

const headBytes = 5;

/** @param maxBytes of a message; a larger one is handed on as it comes, to be refused. */
export async function* wholeEnvelopes(
  pieces: AsyncIterable<Uint8Array>,
  maxBytes: number,
): AsyncGenerator<Uint8Array, undefined> {
  const joined = new ByteBuffer();
  for await (const piece of pieces) {
    joined.append(piece);
    const { bytes } = joined;
    let first = 0;
    while (bytes.length - first >= headBytes) {
      const length = bytes.readUInt32BE(first + 1);
      const end = length > maxBytes ? bytes.length : first + headBytes + length;
      if (end > bytes.length) break;
      first = end;
    }
    if (first === 0) continue;
    joined.clear();
    joined.append(bytes.subarray(first));
    yield bytes.subarray(0, first);
  }
  if (joined.length > 0) yield joined.bytes;
}

/** Makes a request's body iterate as whole messages, for a library that reads it so. */
export function joinEnvelopes(request: AsyncIterable<Uint8Array>, maxBytes: number): void {
  const pieces = request[Symbol.asyncIterator].bind(request);
  const value = () => wholeEnvelopes({ [Symbol.asyncIterator]: pieces }, maxBytes);
  Object.defineProperty(request, Symbol.asyncIterator, { value });
}

/** A request that pauses its stream at the first unread piece: `joinUnread` gets the rest. */
export class UnbufferedRequest extends Http2ServerRequest {
  constructor(...[stream, headers, , raw]: ConstructorParameters<typeof Http2ServerRequest>) {
    super(stream, headers, { highWaterMark: 1 }, raw);
  }
}

/**
 * Joins what comes while nobody reads, as while a token or a message waits. Node would keep each
 * piece: one of a byte takes a hundred, and keeps all that was read together with it.
 * @param stream of HTTP/2, not read yet. Its window bounds the bytes.
 */
export function joinUnread(stream: Readable): void {
  const push = stream.push.bind(stream);
  const joined = new ByteBuffer();
  const handOn = (): void => {
    const { bytes } = joined;
    joined.clear();
    if (bytes.length > 0) push(bytes);
  };
  stream.on("resume", handOn);
  stream.push = (piece: Buffer | null): boolean => {
    if (piece === null) {
      handOn();
      return push(piece);
    }
    if (stream.readableFlowing === true && joined.length === 0) return push(piece);
    joined.append(piece);
    return false;
  };
}
