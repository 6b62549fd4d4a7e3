/**
 * One request and its response, as a handler for undici's dispatcher. This avoids the streams,
 * signals and iterators of undici's higher APIs, which take half the time of a short request.
 */
import type { Dispatcher } from "undici";
import { ApiError } from "./api-error.ts";

/** A complete response. */
export type WireResponse = {
  /** HTTP status. */
  readonly status: number;
  /** Seconds, as sent. */
  readonly retryAfter: string | undefined;
} & (
  | { readonly ok: true; readonly value: unknown }
  /** A status of 300 or more. */
  | { readonly ok: false; readonly text: string }
);

/** Receives a response with status 200 in chunks. */
export interface StreamSink {
  /** Called first, with the HTTP status. */
  onStatus(status: number): void;
  /** The chunk is valid only during the call. If this throws, the request is aborted. */
  onChunk(chunk: Uint8Array): void;
}

/** The size limit of responses other than watches. */
export const maxResponseBytes = 32 * 1024 * 1024;

/**
 * The size limit of a page for a program with a small heap. Parsed JSON takes up to 13 times its
 * length. 500 objects of 16 KiB fit.
 */
export const maxPageBytes = 8 * 1024 * 1024;

/** After this much work, a sink yields to the event loop, so that the Lease can be renewed. */
const timeSliceMs = 10;

/**
 * How much is buffered for a sink before its connection is paused. Each time undici resumes, it
 * reads more from the socket. So a pause after every time slice would move the server's whole
 * backlog into memory.
 */
const maxBufferedBytes = 1024 * 1024;

/** The error for a write by a process that is not the leader. */
export function writeRefused(): ApiError {
  return new ApiError("WRITE_REFUSED", "not written: this process does not lead", { unsent: true });
}

export interface ApiExchangeOptions {
  /** Checked once there is a connection. False refuses the request. */
  readonly mayWrite?: (() => boolean) | undefined;
  /** The size limit of a response that is not streamed. @default `maxResponseBytes` */
  readonly maxBytes?: number | undefined;
  /** Without a sink, the response is buffered and returned whole. */
  readonly sink?: StreamSink | undefined;
  /**
   * Parses the body of a response with a status below 300 as soon as it is complete. The promise of
   * a slow response is in V8's old generation by then, and so promotes whatever it resolves to.
   * Extracting the result here lets the rest die young.
   */
  readonly read?: ((text: string) => unknown) | undefined;
}

/** A request in flight. */
export class ApiExchange implements Dispatcher.DispatchHandler {
  readonly #options: ApiExchangeOptions;
  readonly #response = Promise.withResolvers<WireResponse>();
  #chunks: Uint8Array[] = [];
  #sizeBytes = 0;
  #controller: Dispatcher.DispatchController | undefined;
  #abortReason: Error | undefined;
  /** Chunks that the sink has not processed yet. */
  #buffered: Uint8Array[] = [];
  #workedMs = 0;
  #isYielding = false;
  #hasEnded = false;
  #status = 0;
  #retryAfter: string | undefined;

  constructor(options: ApiExchangeOptions) {
    this.#options = options;
    // Aborting before anything awaits the response must not be an unhandled rejection.
    this.#response.promise.catch(() => undefined);
  }

  /** Resolves when the response is complete, or the sink has processed all of it. */
  get response(): Promise<WireResponse> {
    return this.#response.promise;
  }

  /** Aborts the request at any stage. `response` rejects with the reason at once. */
  abort(reason: Error): void {
    this.#abortReason ??= reason;
    this.#buffered = [];
    this.#response.reject(reason);
    this.#controller?.abort(reason);
  }

  onRequestStart(controller: Dispatcher.DispatchController): void {
    if (this.#abortReason !== undefined) controller.abort(this.#abortReason);
    else if (this.#options.mayWrite?.() === false) controller.abort(writeRefused());
    else this.#controller = controller;
  }

  onResponseStart(
    _: Dispatcher.DispatchController,
    status: number,
    headers: Readonly<Record<string, string | string[] | undefined>>,
  ): void {
    // Informational responses precede the final one.
    if (status < 200) return;
    this.#status = status;
    this.#retryAfter = oneHeader(headers["retry-after"]);
    this.#options.sink?.onStatus(status);
  }

  onResponseData(controller: Dispatcher.DispatchController, chunk: Uint8Array): void {
    const { sink, maxBytes = maxResponseBytes } = this.#options;
    if (sink !== undefined && this.#status === 200) {
      this.#buffered.push(chunk);
      this.#sizeBytes += chunk.length;
      if (!this.#isYielding) this.#feed(sink);
      if (this.#sizeBytes > maxBufferedBytes) controller.pause();
      return;
    }
    this.#sizeBytes += chunk.length;
    if (this.#sizeBytes > maxBytes) {
      const message = `a response of more than ${maxBytes} bytes; ask for smaller pages`;
      throw new ApiError("ANSWER_TOO_LARGE", message);
    }
    this.#chunks.push(chunk);
  }

  onResponseEnd(): void {
    this.#hasEnded = true;
    if (this.#buffered.length > 0) return;
    const text = Buffer.concat(this.#chunks).toString("utf8");
    this.#chunks = [];
    const head = { status: this.#status, retryAfter: this.#retryAfter };
    if (this.#status >= 300) {
      this.#response.resolve({ ...head, ok: false, text });
      return;
    }
    try {
      this.#response.resolve({ ...head, ok: true, value: this.#options.read?.(text) });
    } catch (error) {
      this.#response.reject(error);
    }
  }

  onResponseError(_: Dispatcher.DispatchController, error: Error): void {
    this.#buffered = [];
    this.#response.reject(error);
  }

  /** Passes buffered chunks to the sink until its time slice is used up. */
  #feed(sink: StreamSink): void {
    while (this.#workedMs < timeSliceMs) {
      const chunk = this.#buffered.shift();
      if (chunk === undefined) return;
      this.#sizeBytes -= chunk.length;
      const beganMs = performance.now();
      sink.onChunk(chunk);
      this.#workedMs += performance.now() - beganMs;
    }
    this.#isYielding = true;
    setImmediate(() => this.#nextSlice(sink));
  }

  #nextSlice(sink: StreamSink): void {
    this.#isYielding = false;
    this.#workedMs = 0;
    try {
      this.#feed(sink);
    } catch (error) {
      return this.abort(error instanceof Error ? error : new Error(String(error)));
    }
    if (this.#buffered.length > 0 || this.#abortReason !== undefined) return;
    if (this.#hasEnded) this.onResponseEnd();
    else this.#controller?.resume();
  }
}

function oneHeader(value: string | string[] | undefined): string | undefined {
  return typeof value === "string" ? value : value?.[0];
}
