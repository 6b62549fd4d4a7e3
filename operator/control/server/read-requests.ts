/**
 * Decodes the messages of sidecars. A submessage of two bytes on the wire takes 200 in memory, so
 * values are counted before decoding. Otherwise a few messages of 1 MiB could exhaust the
 * operator's memory.
 */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import {
  type AttachRequest,
  AttachRequestSchema,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type UnreadRequest,
  UnreadRequestSchema,
} from "../../../proto/gen/spillway/control/v1/unread_pb.ts";
import type { Timers } from "../../../runtime/index.ts";
import { countMessage } from "../../../runtime/pure/read-message.ts";
import { controlLimits } from "../control-limits.ts";

export interface ReadRequestsOptions {
  readonly timers: Timers;
  /** Aborted when the stream ends. Nothing is decoded after that. */
  readonly signal: AbortSignal;
  /** The total bytes received on the connection, which includes fields that were discarded. */
  readonly receivedBytes: () => number;
}

/**
 * Yields the messages of a stream in order. A large message is delayed before it is decoded, so
 * that one sidecar cannot monopolize the operator's CPU.
 * @throws {ConnectError} `InvalidArgument` if a message is malformed or has too many values.
 */
export async function* readRequests(
  unread: AsyncIterable<UnreadRequest>,
  { timers, signal, receivedBytes }: ReadRequestsOptions,
): AsyncGenerator<AttachRequest, undefined> {
  let before = receivedBytes();
  for await (const request of unread) {
    const wireBytes = receivedBytes() - before;
    before += wireBytes;
    const binary = toBinary(UnreadRequestSchema, request);
    const { maxMessageValues, valuesPerSecond, bytesPerSecond } = controlLimits;
    const { excess, values } = countMessage(AttachRequestSchema, binary, maxMessageValues);
    if (excess !== undefined) throw new ConnectError(`a message ${excess}`, Code.InvalidArgument);
    const readBytes = Math.max(wireBytes, binary.length);
    const waitMs = Math.floor(
      1_000 * Math.max(values / valuesPerSecond, readBytes / bytesPerSecond),
    );
    if (waitMs > 0) await new Promise<void>((resolve) => timers.after(waitMs, resolve));
    if (signal.aborted) return;
    yield orInvalid(() => fromBinary(AttachRequestSchema, binary, { readUnknownFields: false }));
  }
}

function orInvalid<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw ConnectError.from(error, Code.InvalidArgument);
  }
}
