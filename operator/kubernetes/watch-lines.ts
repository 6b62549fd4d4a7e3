/**
 * Parses the stream of a watch, which has one JSON object on each line.
 *
 * Source: Kubernetes API concepts, "Efficient detection of changes".
 */
import { ApiError, codeOfStatus, parseRetryAfter } from "./api-error.ts";
import { isRecord, type ApiObject, type ResourceType } from "./resource-type.ts";
import type { WatchEvent } from "./watch-event.ts";

/**
 * No stored object makes a longer line: etcd accepts 1.5 MiB, and one byte becomes at most six in
 * JSON, as `<` becomes `\u003c`.
 */
export const maxLineBytes = 16 * 1024 * 1024;

const initialEventsEndAnnotation = "k8s.io/initial-events-end";
const lineFeed = 10;

/** Splits a stream into events. */
export class WatchLines<T extends ApiObject> {
  readonly #type: ResourceType<T>;
  readonly #onEvent: (event: WatchEvent<T>) => void;
  /** The pieces of the incomplete last line. Empty if that line is too long. */
  #pieces: Uint8Array[] = [];
  #pendingBytes = 0;

  constructor(type: ResourceType<T>, onEvent: (event: WatchEvent<T>) => void) {
    this.#type = type;
    this.#onEvent = onEvent;
  }

  /**
   * Parses the next chunk. A line that is too long is skipped, so that one object cannot hide all
   * the others.
   * @throws {ApiError} `MALFORMED_ANSWER`, and errors that the stream reports, such as `GONE`.
   */
  push(chunk: Uint8Array): void {
    let from = 0;
    for (let at = chunk.indexOf(lineFeed); at >= 0; at = chunk.indexOf(lineFeed, from)) {
      const last = chunk.subarray(from, at);
      from = at + 1;
      const isTooLong = this.#pendingBytes > maxLineBytes;
      const line = this.#line(last);
      if (isTooLong) this.#onEvent({ type: "tooLong" });
      else if (line.trim() !== "") this.#onEvent(this.#event(line));
    }
    if (from === chunk.length) return;
    this.#pendingBytes += chunk.length - from;
    if (this.#pendingBytes > maxLineBytes) {
      this.#pieces = [];
      return;
    }
    // Copy it, because the chunk's buffer may be reused. `Buffer.slice` would not copy.
    this.#pieces.push(new Uint8Array(chunk.subarray(from)));
  }

  /** The line that ends with these bytes. Most lines arrive whole and need no concatenation. */
  #line(last: Uint8Array): string {
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#pendingBytes = 0;
    return decodeUtf8(pieces.length === 0 ? last : Buffer.concat([...pieces, last]));
  }

  #event(line: string): WatchEvent<T> {
    const event = this.#parse(line);
    const { type, object } = event;
    switch (type) {
      case "ADDED":
      case "MODIFIED":
        if (this.#type.matches(object)) return { type: "upserted", object };
        break;
      case "DELETED":
        if (this.#type.matches(object)) return { type: "removed", object };
        break;
      case "BOOKMARK":
        return this.#bookmark(object);
      case "ERROR":
        throw errorOfStatus(object, this.#type.plural);
      default:
        break;
    }
    throw this.#malformed(`an event ${String(type)} without its object`);
  }

  #parse(line: string): Readonly<Record<string, unknown>> {
    let event: unknown;
    try {
      event = JSON.parse(line);
    } catch (cause) {
      throw this.#malformed("a line that is not JSON", cause);
    }
    if (isRecord(event)) return event;
    throw this.#malformed("a line that is no event");
  }

  #bookmark(object: unknown): WatchEvent<T> {
    const metadata = isRecord(object) ? object.metadata : undefined;
    if (!isRecord(metadata) || typeof metadata.resourceVersion !== "string") {
      throw this.#malformed("a bookmark without version");
    }
    const { resourceVersion, annotations } = metadata;
    const ends = isRecord(annotations) && annotations[initialEventsEndAnnotation] === "true";
    return { type: "bookmark", resourceVersion, initialEventsEnd: ends };
  }

  #malformed(what: string, cause?: unknown): ApiError {
    const message = `watch of ${this.#type.plural}: ${what}`;
    return new ApiError("MALFORMED_ANSWER", message, { cause });
  }
}

function decodeUtf8({ buffer, byteOffset, byteLength }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString("utf8");
}

/** Translates the Status in an ERROR event. */
function errorOfStatus(object: unknown, plural: string): ApiError {
  const status = isRecord(object) ? object : {};
  const code = typeof status.code === "number" ? status.code : 500;
  const reason = typeof status.reason === "string" ? status.reason : undefined;
  const message = typeof status.message === "string" ? status.message : "no message";
  const details = isRecord(status.details) ? status.details : {};
  const retryAfterMs = parseRetryAfter(
    typeof details.retryAfterSeconds === "number" ? String(details.retryAfterSeconds) : undefined,
  );
  const facts = { status: code, reason, retryAfterMs };
  return new ApiError(codeOfStatus(code, reason), `watch of ${plural}: ${code} ${message}`, facts);
}
