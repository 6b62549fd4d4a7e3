/** A stream to a handler in this process. Commands and events are passed as objects. */
import { setImmediate as nextTick } from "node:timers/promises";
import { errorMessage } from "../../../runtime/error-message.ts";
import { BatchQueue } from "../../../sidecar/http/grpc/batch-queue.ts";
import type { ServerStream, StreamHandler } from "../../../sidecar/http/grpc/stream.ts";
import type { Refusal } from "../../../sidecar/refusals/refusal.ts";
import type { ClientStream, ClientStreamEnd, StreamListener } from "../client-stream.ts";

/** Makes the handler of a stream. */
export type HandlerFactory<Command, Event> = (
  stream: ServerStream<Event>,
) => StreamHandler<Command, Event>;

/** Both ends of one stream. */
export class LocalStream<Command, Event> implements ClientStream<Command> {
  readonly #listener: StreamListener<Event>;
  readonly #commands = new BatchQueue<Command>(() => this.#passCommands());
  /**
   * Events wait for the next tick. By then the queue knows that an attempt has begun, so the
   * attempt counts even if the program crashes at once.
   */
  readonly #events = new BatchQueue<Event>(() => this.#passEvents());
  #handler: StreamHandler<Command, Event> | undefined;
  #isEnded = false;

  readonly #stopListening: () => void;

  /**
   * @param ready resolves when the node has started, and rejects if it cannot.
   * @param failed aborts with an error if the node fails later.
   */
  constructor(
    ready: Promise<HandlerFactory<Command, Event>>,
    listener: StreamListener<Event>,
    failed?: AbortSignal,
  ) {
    this.#listener = listener;
    const fail = (error: unknown): void => {
      this.#end({ kind: "failed", code: "NODE_FAILED", message: errorMessage(error) });
    };
    const onFailed = (): void => fail(failed?.reason);
    failed?.addEventListener("abort", onFailed);
    this.#stopListening = () => failed?.removeEventListener("abort", onFailed);
    ready.then((createHandler) => this.#start(createHandler), fail);
  }

  send(command: Command): void {
    if (!this.#isEnded) this.#commands.push(command);
  }

  async flushed(): Promise<void> {
    this.#passCommands();
    await nextTick();
  }

  halfClose(): void {
    this.#passCommands();
    if (!this.#isEnded) this.#handler?.onHalfClose();
  }

  cancel(): void {
    this.#end({ kind: "unavailable", code: "CLOSED", message: "this program closed the stream" });
  }

  #start(createHandler: HandlerFactory<Command, Event>): void {
    if (this.#isEnded) return;
    this.#handler = createHandler({
      // This process has the events in memory either way.
      isFull: false,
      send: (event) => {
        if (!this.#isEnded) this.#events.push(event);
      },
      end: (refusal) => this.#endByHandler(refusal),
    });
    this.#passCommands();
  }

  #passCommands(): void {
    if (this.#handler !== undefined && !this.#isEnded) {
      this.#handler.onCommands(this.#commands.takeAll());
    }
  }

  #passEvents(): void {
    const events = this.#events.takeAll();
    if (!this.#isEnded) this.#handler?.onSent(events);
    for (const event of events) this.#listener.onEvent(event);
  }

  #endByHandler(refusal: Refusal | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#stopListening();
    this.#handler?.onClose([]);
    const { code = "", detail: message = "" } = refusal ?? {};
    setImmediate(() => {
      this.#passEvents();
      this.#listener.onEnd({ kind: refusal === undefined ? "ok" : "refused", code, message });
    });
  }

  #end(end: ClientStreamEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#stopListening();
    this.#handler?.onClose(this.#events.takeAll());
    this.#listener.onEnd(end);
  }
}
