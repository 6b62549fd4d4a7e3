/**
 * The capsules of WebTransport over HTTP/2, as the package writes them. Type, length and fields are
 * QUIC variable-length integers (RFC 9000 §16; draft-ietf-webtrans-http2). This codec uses plain
 * numbers, because the package's own allocates BigInts and log strings for each capsule.
 *
 * Stream data has two types, and draft 15 swapped their meaning (§6.4). Up to draft 14 and in the
 * package, 0x190b4d3b continues a stream and 0x190b4d3c ends it. Since draft 15 the lowest bit
 * really is FIN. Nothing negotiates this, but no client of ours ends its first stream with the
 * capsule that opens it. So that capsule decides, for both directions.
 */

/** The capsule types that we read or write, named as in draft 14. Others are skipped. */
export const capsuleType = {
  resetStream: 0x190b4d39,
  stopSending: 0x190b4d3a,
  streamData: 0x190b4d3b,
  streamDataEnd: 0x190b4d3c,
  maxData: 0x190b4d3d,
  maxStreamData: 0x190b4d3e,
  closeSession: 0x2843,
} as const;

/** The longest header of a stream-data capsule: type (4), length (8), stream id < 16,384 (2). */
export const maxDataHeaderBytes = 14;

/** The longest header that is read: type, length and stream id of 8 bytes each. */
const maxHeaderBytes = 24;
/** The longest body that is buffered: a close has a code (4) and a reason (1,024; draft §6.12). */
const maxBodyBytes = 4 + 1024;

/** Receives the peer's capsules. A callback may call `stop`, and no further ones follow. */
export interface CapsuleHandler {
  /** Bytes of a stream, in order. The view is valid only during the call and may be empty. */
  streamData(id: number, bytes: Uint8Array): void;
  /** The peer ended the stream, with its last capsule or with a reset. */
  streamEnd(id: number): void;
  /** The peer wants no more bytes of the stream. */
  stopSending(id: number): void;
  /** The new flow-control limit of the session, counted from its start. */
  maxData(limitBytes: number): void;
  /** The new flow-control limit of a stream, counted from its start. */
  maxStreamData(id: number, limitBytes: number): void;
  /** The peer closes the session. */
  closeSession(code: number, reason: string): void;
  /** The bytes are not valid capsules. Nothing after them can be read. */
  malformed(reason: string): void;
}

/** @returns the size of `value` as a variable-length integer: 1, 2, 4 or 8 bytes. */
export function varintBytes(value: number): number {
  if (value < 0x40) return 1;
  if (value < 0x4000) return 2;
  return value < 0x4000_0000 ? 4 : 8;
}

/**
 * Writes a variable-length integer.
 * @param value From 0 to 2^53 − 1.
 * @returns the offset after it.
 */
export function writeVarint(target: Uint8Array, offset: number, value: number): number {
  const bytes = varintBytes(value);
  const prefix = bytes === 1 ? 0 : bytes === 2 ? 0x40 : bytes === 4 ? 0x80 : 0xc0;
  let rest = value;
  for (let at = offset + bytes - 1; at >= offset; at -= 1) {
    target[at] = rest & 0xff;
    // A shift would truncate values above 2^31.
    rest = Math.floor(rest / 256);
  }
  target[offset] = (target[offset] ?? 0) | prefix;
  return offset + bytes;
}

/** @returns the size of the header for `payloadBytes` of stream `id`. */
export function dataHeaderBytes(id: number, payloadBytes: number): number {
  const idBytes = varintBytes(id);
  return 4 + varintBytes(idBytes + payloadBytes) + idBytes;
}

/** Writes the header of a stream-data capsule. @returns the offset after it. */
export function writeDataHeader(
  target: Uint8Array,
  offset: number,
  data: { readonly id: number; readonly payloadBytes: number; readonly type?: number },
): number {
  const afterType = writeVarint(target, offset, data.type ?? capsuleType.streamData);
  const length = varintBytes(data.id) + data.payloadBytes;
  return writeVarint(target, writeVarint(target, afterType, length), data.id);
}

/** Encodes a capsule whose body consists of integers. */
export function encodeCapsule(type: number, fields: readonly number[]): Uint8Array {
  const length = fields.reduce((sum, field) => sum + varintBytes(field), 0);
  const capsule = new Uint8Array(varintBytes(type) + varintBytes(length) + length);
  let offset = writeVarint(capsule, writeVarint(capsule, 0, type), length);
  for (const field of fields) offset = writeVarint(capsule, offset, field);
  return capsule;
}

/**
 * - `header`: between two capsules.
 * - `data`: inside the payload of a stream.
 * - `body`: collecting the body of a small control capsule.
 * - `skip`: inside a capsule of an unknown type.
 * - `stopped`: nothing more is read.
 */
type ReaderState = "header" | "data" | "body" | "skip" | "stopped";

/**
 * Splits the peer's bytes into capsules. Whatever the peer sends, it buffers at most one header or
 * one small body. Stream data is passed on as views of the chunk.
 */
export class CapsuleReader {
  readonly #handler: CapsuleHandler;
  #state: ReaderState = "header";
  #type = 0;
  #streamId = 0;
  /** Undefined until the first capsule of a stream. */
  #dataType: number | undefined;
  #remaining = 0;
  /** The start of a header that spans chunks. */
  readonly #partial = new Uint8Array(maxHeaderBytes);
  #partialBytes = 0;
  #body = new Uint8Array(0);
  #bodyBytes = 0;
  /** The offset after what `#readVarint` or `#readHeader` read last. */
  #cursor = 0;

  constructor(handler: CapsuleHandler) {
    this.#handler = handler;
  }

  /** The type of the capsules that continue a stream, as the peer understands it. */
  get dataType(): number {
    return this.#dataType ?? capsuleType.streamData;
  }

  stop(): void {
    this.#state = "stopped";
  }

  /** Reads the next chunk. Invalid input never throws. */
  push(chunk: Uint8Array): void {
    let offset = 0;
    const end = chunk.length;
    while (offset < end && this.#state !== "stopped") {
      if (this.#state === "header") {
        offset = this.#pushHeader(chunk, offset);
        continue;
      }
      const take = Math.min(this.#remaining, end - offset);
      this.#remaining -= take;
      if (this.#state === "data") {
        this.#handler.streamData(this.#streamId, chunk.subarray(offset, offset + take));
      } else if (this.#state === "body") {
        this.#body.set(chunk.subarray(offset, offset + take), this.#bodyBytes);
        this.#bodyBytes += take;
      }
      offset += take;
      if (this.#remaining === 0) this.#finishCapsule();
    }
  }

  /**
   * Reads the header at `offset`, or buffers its start. @returns the offset after the used bytes.
   */
  #pushHeader(chunk: Uint8Array, offset: number): number {
    if (this.#partialBytes === 0) {
      if (this.#readHeader(chunk, offset, chunk.length)) return this.#beginCapsule(this.#cursor);
      if (this.#isStopped()) return chunk.length;
      this.#partial.set(chunk.subarray(offset));
      this.#partialBytes = chunk.length - offset;
      return chunk.length;
    }
    const buffered = this.#partialBytes;
    const take = Math.min(maxHeaderBytes - buffered, chunk.length - offset);
    this.#partial.set(chunk.subarray(offset, offset + take), buffered);
    if (this.#readHeader(this.#partial, 0, buffered + take)) {
      this.#partialBytes = 0;
      return this.#beginCapsule(offset + this.#cursor - buffered);
    }
    this.#partialBytes = buffered + take;
    return offset + take;
  }

  #beginCapsule(next: number): number {
    if (this.#remaining === 0) this.#finishCapsule();
    return next;
  }

  #finishCapsule(): void {
    const state = this.#state;
    if (state === "stopped") return;
    this.#state = "header";
    if (state === "data") {
      if (this.#type !== this.#dataType) this.#handler.streamEnd(this.#streamId);
    } else if (state === "body") {
      const body = this.#body.subarray(0, this.#bodyBytes);
      this.#bodyBytes = 0;
      this.#finishBody(this.#type, body);
    }
  }

  /**
   * Reads the type, the length and, for stream data, the stream id. Sets the state for the body.
   * @returns false if bytes are missing, or if the header is malformed, which stops the reader.
   */
  #readHeader(source: Uint8Array, offset: number, end: number): boolean {
    const type = this.#readVarint(source, offset, end);
    if (type < 0) return false;
    const length = this.#readVarint(source, this.#cursor, end);
    if (length < 0) return false;
    this.#type = type;
    if (type === capsuleType.streamData || type === capsuleType.streamDataEnd) {
      const idBegin = this.#cursor;
      const id = this.#readVarint(source, idBegin, end);
      if (id < 0) return false;
      this.#remaining = length - (this.#cursor - idBegin);
      if (this.#remaining < 0) return this.#refuse("a stream capsule is shorter than its id");
      // Only a client that follows a draft has a stream 0.
      this.#dataType ??= id === 0 ? type : capsuleType.streamData;
      this.#streamId = id;
      this.#state = "data";
      // An empty capsule opens a stream, so the handler must learn its id.
      if (this.#remaining === 0) this.#handler.streamData(id, source.subarray(0, 0));
      return true;
    }
    this.#remaining = length;
    if (!isControlCapsule(type)) {
      this.#state = "skip";
      return true;
    }
    if (length > maxBodyBytes) {
      return this.#refuse(`a capsule of ${length} bytes is longer than ${maxBodyBytes}`);
    }
    if (this.#body.length < length) this.#body = new Uint8Array(length);
    this.#state = "body";
    return true;
  }

  #finishBody(type: number, body: Uint8Array): void {
    if (type === capsuleType.closeSession) {
      if (body.length < 4) return void this.#refuse("a close capsule has no code");
      const view = new DataView(body.buffer, body.byteOffset, body.length);
      this.#handler.closeSession(view.getUint32(0), Buffer.from(body.subarray(4)).toString("utf8"));
      return;
    }
    const first = this.#readVarint(body, 0, body.length);
    if (first < 0) return void this.#refuse("a capsule has no first field");
    if (type === capsuleType.maxData) return void this.#handler.maxData(first);
    const second = this.#readVarint(body, this.#cursor, body.length);
    if (second < 0) return void this.#refuse("a capsule has no second field");
    if (type === capsuleType.maxStreamData) this.#handler.maxStreamData(first, second);
    else if (type === capsuleType.resetStream) this.#handler.streamEnd(first);
    else this.#handler.stopSending(first);
  }

  /** @returns the integer at `offset`, or −1 if bytes are missing. Sets `#cursor` to its end. */
  #readVarint(source: Uint8Array, offset: number, end: number): number {
    if (offset >= end) return -1;
    const first = source[offset] ?? 0;
    const bytes = 1 << (first >> 6);
    if (offset + bytes > end) return -1;
    this.#cursor = offset + bytes;
    let value = first & 0x3f;
    for (let at = offset + 1; at < offset + bytes; at += 1) {
      value = value * 256 + (source[at] ?? 0);
    }
    if (value > Number.MAX_SAFE_INTEGER) {
      this.#refuse("an integer is above 2^53");
      return -1;
    }
    return value;
  }

  #isStopped(): boolean {
    return this.#state === "stopped";
  }

  #refuse(reason: string): false {
    if (this.#state !== "stopped") {
      this.#state = "stopped";
      this.#handler.malformed(reason);
    }
    return false;
  }
}

function isControlCapsule(type: number): boolean {
  return (
    type === capsuleType.maxData ||
    type === capsuleType.maxStreamData ||
    type === capsuleType.closeSession ||
    type === capsuleType.resetStream ||
    type === capsuleType.stopSending
  );
}
