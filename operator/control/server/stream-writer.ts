import { create } from "@bufbuild/protobuf";
import {
  type AttachResponse,
  AttachResponseSchema,
  type Refusal,
} from "../../../proto/gen/spillway/control/v1/control_pb.ts";
import type { ResponseKind } from "../hub/attachment.ts";

/**
 * The writing side of one stream. It pulls the next message once the previous one is written, and
 * sleeps while there is none. It buffers nothing.
 */
export class StreamWriter {
  readonly #onEnd: () => void;
  #isAwake = false;
  #ended: Refusal | "closed" | undefined;
  #resume: (() => void) | undefined;

  /** @param onEnd Called once when the stream ends, even if the sidecar has stopped reading. */
  constructor(onEnd: () => void) {
    this.#onEnd = onEnd;
  }

  /** Signals that there may be a message to send. */
  wake(): void {
    this.#isAwake = true;
    this.#resume?.();
  }

  /** Ends the stream with an error. */
  end(refusal: Refusal): void {
    this.#finish(refusal);
  }

  /** Ends the stream without an error, because the sidecar has disconnected. */
  close(): void {
    this.#finish("closed");
  }

  /**
   * Yields the messages to write, in order.
   * @param take Returns the next message, or undefined if there is none now.
   * @returns the refusal that ended the stream, or undefined if the sidecar disconnected.
   */
  async *messages(
    take: () => ResponseKind | undefined,
  ): AsyncGenerator<AttachResponse, Refusal | undefined> {
    for (;;) {
      if (this.#ended !== undefined) return this.#ended === "closed" ? undefined : this.#ended;
      this.#isAwake = false;
      const kind = take();
      if (kind !== undefined) yield create(AttachResponseSchema, { kind });
      else await this.#sleep();
    }
  }

  #finish(ended: Refusal | "closed"): void {
    if (this.#ended !== undefined) return;
    this.#ended = ended;
    this.#resume?.();
    this.#onEnd();
  }

  async #sleep(): Promise<void> {
    await new Promise<void>((resolve) => {
      if (this.#isAwake || this.#ended !== undefined) resolve();
      else this.#resume = resolve;
    });
    this.#resume = undefined;
  }
}
