/**
 * Decodes what sidecars send. A part of two bytes on the wire takes 200 in memory, so messages are
 * counted first: a few of 1 MiB would take more than the operator has.
 */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";
import {
  type AttachRequest,
  AttachRequestSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";
import {
  type UnreadRequest,
  UnreadRequestSchema,
} from "../../proto/gen/spillway/control/v1/unread_pb.ts";
import type { Timers } from "../../runtime/index.ts";
import { countMessage } from "../../runtime/pure/read-message.ts";
import { controlLimits } from "./control-limits.ts";

/** What messages are read with. */
export interface ReadRequestsOptions {
  readonly timers: Timers;
  /** The stream has ended: nothing more is decoded. */
  readonly signal: AbortSignal;
  /** Bytes that have come on its connection: a message may have had parts that count no more. */
  readonly receivedBytes: () => number;
}

/**
 * The messages of a stream, one after the other. A large one waits before it is decoded: decoding
 * such messages all the time would take the operator's processor from everybody else.
 * @throws {ConnectError} `InvalidArgument` at one that is none, or has too many values.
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
