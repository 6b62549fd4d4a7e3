/**
 * Reassembles the chunks of a stream into complete messages. For each new chunk, Connect's decoder
 * walks all chunks of the unfinished message, so a client that sends one byte at a time could block
 * the process for seconds. Source: Connect protocol, "Streaming RPCs": an envelope is one byte of
 * flags, four bytes of length, and the message.
 */
import { Http2ServerRequest } from "node:http2";
import type { Readable } from "node:stream";
import { ByteBuffer } from "../../../runtime/pure/collections/byte-buffer.ts";

const headerBytes = 5;

/** @param maxBytes The limit on a message. A larger one is passed on at once, to be rejected. */
export async function* completeEnvelopes(
  chunks: AsyncIterable<Uint8Array>,
  maxBytes: number,
): AsyncGenerator<Uint8Array, undefined> {
  const joined = new ByteBuffer();
  for await (const chunk of chunks) {
    joined.append(chunk);
    const { bytes } = joined;
    let first = 0;
    while (bytes.length - first >= headerBytes) {
      const length = bytes.readUInt32BE(first + 1);
      const end = length > maxBytes ? bytes.length : first + headerBytes + length;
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

/** Patches a request so that iterating over its body yields complete messages. */
export function joinEnvelopes(request: AsyncIterable<Uint8Array>, maxBytes: number): void {
  const chunks = request[Symbol.asyncIterator].bind(request);
  const value = () => completeEnvelopes({ [Symbol.asyncIterator]: chunks }, maxBytes);
  Object.defineProperty(request, Symbol.asyncIterator, { value });
}

/** A request that pauses its stream at the first unread chunk. `joinUnread` buffers the rest. */
export class UnbufferedRequest extends Http2ServerRequest {
  constructor(...[stream, headers, , raw]: ConstructorParameters<typeof Http2ServerRequest>) {
    super(stream, headers, { highWaterMark: 1 }, raw);
  }
}

/**
 * Joins the chunks that arrive while nobody reads, for example during a token review. Node would
 * store each chunk separately: a chunk of one byte takes a hundred, and pins the whole buffer that
 * it was read into.
 * @param stream An HTTP/2 stream that has not been read yet. Its flow-control window limits the
 *   bytes.
 */
export function joinUnread(stream: Readable): void {
  const push = stream.push.bind(stream);
  const joined = new ByteBuffer();
  const flush = (): void => {
    const { bytes } = joined;
    joined.clear();
    if (bytes.length > 0) push(bytes);
  };
  stream.on("resume", flush);
  stream.push = (chunk: Buffer | null): boolean => {
    if (chunk === null) {
      flush();
      return push(chunk);
    }
    if (stream.readableFlowing === true && joined.length === 0) return push(chunk);
    joined.append(chunk);
    return false;
  };
}
