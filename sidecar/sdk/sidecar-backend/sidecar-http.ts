/** HTTP over the sidecar's unix socket. What goes wrong on the way is an answer, no exception. */
import type { IncomingHttpHeaders } from "node:http";
import { createParser, type EventSourceMessage } from "eventsource-parser";
import { Pool, type Dispatcher } from "undici";
import { parseData } from "./answers.ts";
import { errorText } from "../../../runtime/error-text.ts";

/** One call. */
export interface HttpCall {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  /** Path and query, percent-encoded. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | string;
  readonly signal?: AbortSignal;
  /**
   * Which connections carry it: `short` calls share a few; `add`s have as many of their own for
   * each path, since a full queue may hold them, and others must not wait for it; `search`es for
   * sessions, which another system may be asked for, share many; `held` calls wait for something
   * and take one each. @default short
   */
  readonly lane?: "short" | "add" | "search" | "held";
  /** The sidecar may keep the call open this long before it answers, ms. @default 0 */
  readonly waitMs?: number;
}

/** An answer, or none. */
export type HttpAnswer =
  | {
      readonly kind: "answered";
      readonly status: number;
      /** The parsed body, or undefined when it is no JSON. */
      readonly json: unknown;
      /** The body when it is a binary message, or a session. */
      readonly message: Uint8Array | undefined;
      /** Headers in lower case. */
      readonly headers: IncomingHttpHeaders;
      /** `Retry-After`, 0 when absent. */
      readonly retryAfterMs: number;
    }
  /** Nothing listens, the connection was cut, or the answer is late: it may have been done. */
  | {
      readonly kind: "unreachable";
      readonly reason: string;
      /** Nobody listened: nothing was done. */
      readonly isUnsent: boolean;
    }
  /** The call's own signal. */
  | { readonly kind: "aborted" }
  /** The call itself cannot be sent: a header value that HTTP does not allow. */
  | { readonly kind: "invalid"; readonly reason: string };

/** An event stream. */
export interface StreamCall {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
  readonly onOpen: () => void;
  readonly onEvent: (event: EventSourceMessage) => void;
}

/** Most that one answer or one event may hold; a message of 16 MiB is 22 MiB as base64. */
const answerLimitBytes = 64 * 2 ** 20;
/** Of a socket that is not there, or that nobody holds. */
const unsentCodes: readonly unknown[] = ["ECONNREFUSED", "ENOENT"];
const binaryTypes: readonly unknown[] = ["application/x-protobuf", "application/octet-stream"];
/** A sidecar that takes longer than this beyond the wait it was asked for is stuck. */
const answerTimeoutMs = 30_000;
/** Longest time from the head of an answer to its end, however steadily the body comes. */
const bodyLimitMs = 60_000;
const connectTimeoutMs = 5_000;
/** A stream says something every 15 s, a comment if nothing else; one that does not is dead. */
const silenceLimitMs = 45_000;
/** Connections of a lane of calls; further calls wait in the pool. */
const laneConnections = 16;
/** The same for searches: twice as many as a sidecar lets wait for a gateway that is down. */
const searchConnections = 512;

/** The client of one socket. */
export class SidecarHttp {
  readonly #socketPath: string;
  readonly #short: Pool;
  readonly #search: Pool;
  readonly #held: Pool;
  readonly #adds = new Map<string, Pool>();

  constructor(socketPath: string) {
    this.#socketPath = socketPath;
    this.#short = this.#newLane(laneConnections);
    this.#search = this.#newLane(searchConnections);
    this.#held = this.#newLane(null);
  }

  /** Sends one call and reads its answer. Never rejects. */
  async call(call: HttpCall): Promise<HttpAnswer> {
    try {
      const response = await this.#laneOf(call).request({
        method: call.method,
        path: call.path,
        headers: { accept: "application/json", ...call.headers },
        body: call.body ?? null,
        signal: call.signal ?? null,
        headersTimeout: (call.waitMs ?? 0) + answerTimeoutMs,
        bodyTimeout: answerTimeoutMs,
        onInfo: refuseInterim,
      });
      return await answerOf(response);
    } catch (error) {
      return failedCall(error, call.signal);
    }
  }

  /**
   * Reads an event stream until it ends. Never rejects.
   * @returns how it ended; `answered` with the status when it was refused or the sidecar closed it.
   */
  async stream(call: StreamCall): Promise<HttpAnswer> {
    try {
      const response = await this.#held.request({
        method: "GET",
        path: call.path,
        headers: { accept: "text/event-stream", ...call.headers },
        signal: call.signal,
        headersTimeout: answerTimeoutMs,
        bodyTimeout: silenceLimitMs,
        onInfo: refuseInterim,
      });
      if (response.statusCode !== 200) {
        return await answerOf(response);
      }
      call.onOpen();
      const parser = createParser({ onEvent: call.onEvent, maxBufferSize: answerLimitBytes });
      response.body.setEncoding("utf8");
      for await (const chunk of response.body) {
        parser.feed(String(chunk));
      }
      const { headers } = response;
      return ended(200, { headers, json: undefined, message: undefined });
    } catch (error) {
      return failedCall(error, call.signal);
    }
  }

  /** Cuts every connection. */
  async close(): Promise<void> {
    const lanes = [this.#short, this.#search, this.#held, ...this.#adds.values()];
    await Promise.all(lanes.map((lane) => lane.destroy()));
  }

  #laneOf({ lane = "short", path }: HttpCall): Pool {
    if (lane === "short") return this.#short;
    if (lane === "search") return this.#search;
    if (lane === "held") return this.#held;
    const known = this.#adds.get(path) ?? this.#newLane(laneConnections);
    this.#adds.set(path, known);
    return known;
  }

  #newLane(connections: number | null): Pool {
    const connect = { socketPath: this.#socketPath, timeout: connectTimeoutMs };
    return new Pool("http://sidecar", { connect, connections });
  }
}

type Answered = Extract<HttpAnswer, { readonly kind: "answered" }>;

function ended(status: number, content: Pick<Answered, "headers" | "json" | "message">): Answered {
  const seconds = Number(content.headers["retry-after"] ?? 0);
  const retryAfterMs = Number.isFinite(seconds) && seconds > 0 ? seconds * 1_000 : 0;
  return { kind: "answered", status, retryAfterMs, ...content };
}

/** Each interim answer would begin the wait for the final one again, and no sidecar sends any. */
function refuseInterim({ statusCode }: { readonly statusCode: number }): never {
  throw new Error(`an interim answer with HTTP status ${statusCode}`);
}

/** Reads the body. @throws {Error} when the connection is cut or the body is over a bound. */
async function answerOf(response: Dispatcher.ResponseData): Promise<Answered> {
  const { headers, statusCode } = response;
  const endMs = performance.now() + bodyLimitMs;
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const chunk of response.body) {
    if (chunk instanceof Uint8Array) {
      chunks.push(chunk);
      sizeBytes += chunk.length;
    }
    if (sizeBytes > answerLimitBytes) {
      throw new Error(`an answer of more than ${answerLimitBytes} bytes`);
    }
    if (performance.now() > endMs) {
      throw new Error(`an answer that took more than ${bodyLimitMs} ms`);
    }
  }
  const body = Buffer.concat(chunks);
  return binaryTypes.includes(headers["content-type"])
    ? ended(statusCode, { headers, json: undefined, message: body })
    : ended(statusCode, { headers, json: parseData(body), message: undefined });
}

function failedCall(error: unknown, signal: AbortSignal | undefined): HttpAnswer {
  const reason = errorText(error);
  if (signal?.aborted === true) {
    return { kind: "aborted" };
  }
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  return code === "UND_ERR_INVALID_ARG" || code === "ERR_INVALID_CHAR"
    ? { kind: "invalid", reason }
    : { kind: "unreachable", reason, isUnsent: unsentCodes.includes(code) };
}
