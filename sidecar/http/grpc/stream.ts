/**
 * A bidirectional stream as its handler sees it. A program sends commands, and the handler sends
 * events. Handlers know nothing of HTTP/2, so the SDK also runs them in its own process.
 */
import type { DescMethod } from "@bufbuild/protobuf";
import type { Codec, Init } from "../../../runtime/protobuf/codec.ts";
import { spares } from "../../../runtime/spare-buffers.ts";
import type { Refusal } from "../../refusals/refusal.ts";

/** The sidecar's end of a stream. */
export interface ServerStream<Event> {
  /** Backpressure: the program is behind, so the handler should hold back events that can wait. */
  readonly isFull: boolean;
  /**
   * Queues an event. Those of one tick of the event loop are sent in one message.
   * @param payloadBytes the size of its payload and of any long text.
   */
  send(event: Event, payloadBytes?: number): void;
  /** Sends what is queued and ends the stream, with status `OK` if there is no refusal. */
  end(refusal?: Refusal): void;
}

/** Serves one stream. No method is called after `onClose`. */
export interface StreamHandler<Command, Event> {
  /** The commands of one message. */
  onCommands(commands: readonly Command[]): void;
  /** These events have left the queue, so `isFull` may have changed. */
  onSent(events: readonly Event[]): void;
  /** The program will send no more commands. The handler ends the stream when it has finished. */
  onHalfClose(): void;
  /** The stream has ended, for whatever reason. @param unsent what was still queued. */
  onClose(unsent: readonly Event[]): void;
}

/** Converts between the entries of a batch and the bytes of its message. */
export interface BatchCodec<Entry> {
  encode(entries: Entry[]): readonly Uint8Array[];
  /** @throws {Error} if the bytes are malformed. Payloads are views of `bytes`. */
  decode(bytes: Uint8Array): readonly Entry[];
  /** Whether messages may be assembled in spare buffers. See `withSpares`. */
  readonly usesSpares?: boolean;
}

/**
 * A gRPC method whose requests are batches of commands, and whose responses are batches of events.
 */
export interface StreamMethod<Command, Event> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly commands: BatchCodec<Command>;
  readonly events: BatchCodec<Event>;
}

/** The path of a generated method. */
export function methodPath({ parent, name }: Pick<DescMethod, "parent" | "name">): string {
  return `/${parent.typeName}/${name}`;
}

/**
 * The codec of a message that has one repeated field.
 * @param options `copies`: the payloads are a program's own buffers, which it may overwrite.
 */
export function batchCodec<Batch, Entry>(
  codec: Codec<Batch>,
  wrap: (entries: Entry[]) => NoInfer<Init<Batch>>,
  unwrap: (batch: Batch) => readonly Entry[],
  { copies = false } = {},
): BatchCodec<Entry> {
  return {
    encode: (entries) =>
      copies ? [codec.encode(wrap(entries))] : codec.encodeChunks(wrap(entries)),
    decode: (bytes) => unwrap(codec.decode(bytes)),
  };
}

/**
 * Lets the messages of a codec be assembled in spare buffers (runtime/spare-buffers.ts).
 * @param isTransient whether the receiver retains no view of this entry's payloads when it returns.
 *   A message with any other entry is copied out of its spare.
 */
export function withSpares<Entry>(
  codec: BatchCodec<Entry>,
  isTransient: (entry: Entry) => boolean,
): BatchCodec<Entry> {
  return {
    ...codec,
    usesSpares: true,
    decode(bytes) {
      const entries = codec.decode(bytes);
      const isSafe = !spares.has(bytes) || entries.every(isTransient);
      return isSafe ? entries : codec.decode(new Uint8Array(bytes));
    },
  };
}
