/**
 * Flow control: limits the pending commands of a stream, and so the memory that a program can pin.
 */
import { apiLimits } from "../limits.ts";
import type { Refusal } from "../../refusals/refusal.ts";

const { windowCommands, windowBytes } = apiLimits;

/** Tracks the use of the window that the sidecar has announced in `opened`. */
export class CommandWindow {
  readonly size = { windowCommands, windowBytes };
  #commands = 0;
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#commands === 0;
  }

  /** Counts a command and its payload. @returns the status that ends the stream, if it must end. */
  take(sizeBytes: number): Refusal | undefined {
    const isAlone = this.#bytes === 0 || sizeBytes === 0;
    this.#commands += 1;
    this.#bytes += sizeBytes;
    if (this.#commands <= windowCommands && (isAlone || this.#bytes <= windowBytes)) {
      return undefined;
    }
    const detail =
      `${this.#commands} commands with ${this.#bytes} bytes are pending, but the window is ` +
      `${windowCommands} commands and ${windowBytes} bytes. Read the responses before you send more.`;
    return { code: "TOO_MANY_WAITERS", detail };
  }

  /** The sidecar no longer holds a command's payload. */
  releaseBytes(sizeBytes: number): void {
    this.#bytes -= sizeBytes;
  }

  /** A command's response has been sent. */
  releaseCommand(): void {
    this.#commands -= 1;
  }
}
