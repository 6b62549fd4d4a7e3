/**
 * The HTTP client for a sidecar's listeners, over a unix socket or a port forward.
 *
 * Connections of GET requests are kept, because a port forward costs a TLS handshake and a line in
 * the audit log. A kept connection may have died unnoticed. So if it fails or is slow, the request
 * is also sent on a new one, and the first response counts. A POST must not be repeated, and
 * therefore always has a connection of its own.
 */
import { type ClientRequest, type IncomingMessage, request } from "node:http";
import type { Duplex } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { errorMessage } from "../../runtime/error-message.ts";
import { opsHeader } from "../../runtime/web-pages.ts";
import { parseExactJson } from "../../sidecar/contract/exact-json.ts";
import type { OpsRequest, OpsResult } from "./sidecar-endpoint.ts";

export interface OpsTransport {
  /** Opens one connection to the listener. */
  open(): Promise<Duplex>;
  /** Sees an error first, and may return its own result or throw. */
  readonly onError?: (error: unknown) => OpsResult | undefined;
}

/** A placeholder. The listener accepts only an IP address or localhost as `Host`. */
const host = "127.0.0.1:17080";

const maxResponseBytes = 64 * 1024 * 1024;

const maxIdleConnections = 4;

/** Below the idle timeouts of the sidecar (75 s) and of common load balancers (60 s). */
const idleMs = 30_000;

/** How long a kept connection has to respond before a new one is tried too. */
const hedgeAfterMs = 1_000;

export class OpsClient {
  readonly #transport: OpsTransport;
  /** Each has the timer that closes it. */
  readonly #idle = new Map<Duplex, NodeJS.Timeout>();
  #isClosed = false;

  constructor(transport: OpsTransport) {
    this.#transport = transport;
  }

  /** A failure is returned, unless `onError` throws. */
  async send(call: OpsRequest): Promise<OpsResult> {
    const timeout = AbortSignal.timeout(call.timeoutMs);
    const finished = new AbortController();
    try {
      return await this.#hedged(call, AbortSignal.any([timeout, finished.signal]));
    } catch (error) {
      const reason = timeout.aborted
        ? `no response within ${String(call.timeoutMs)} ms`
        : errorMessage(error);
      return this.#transport.onError?.(error) ?? { ok: false, reason };
    } finally {
      finished.abort();
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const stream of this.#idle.keys()) stream.destroy();
  }

  async #hedged(call: OpsRequest, signal: AbortSignal): Promise<OpsResult> {
    const kept = call.method === "GET" ? [...this.#idle.keys()].at(-1) : undefined;
    if (kept === undefined) return this.#onNewConnection(call, signal);
    this.#forget(kept);
    const first = this.#exchange(kept, call, signal).catch(() => undefined);
    const waitMs = Math.min(hedgeAfterMs, call.timeoutMs / 2);
    const early = await Promise.race([first, delay(waitMs, undefined, { ref: false })]);
    if (early !== undefined) return early;
    const second = this.#onNewConnection(call, signal);
    return Promise.race([second, first.then((late) => late ?? second)]);
  }

  async #onNewConnection(call: OpsRequest, signal: AbortSignal): Promise<OpsResult> {
    signal.throwIfAborted();
    const stream = await awaitConnection(this.#transport.open(), signal);
    // While it is idle, nothing else listens for its errors or its end.
    stream.on("error", () => undefined);
    stream.once("close", () => this.#forget(stream));
    stream.once("end", () => this.#idle.has(stream) && stream.destroy());
    return this.#exchange(stream, call, signal);
  }

  async #exchange(stream: Duplex, call: OpsRequest, signal: AbortSignal): Promise<OpsResult> {
    try {
      const { result, isReusable } = await exchange(stream, call, signal);
      const hasRoom = !this.#isClosed && this.#idle.size < maxIdleConnections;
      if (!isReusable || !hasRoom || stream.destroyed) stream.destroy();
      else this.#idle.set(stream, setTimeout(() => stream.destroy(), idleMs).unref());
      return result;
    } catch (error) {
      stream.destroy();
      throw error;
    }
  }

  #forget(stream: Duplex): void {
    clearTimeout(this.#idle.get(stream));
    this.#idle.delete(stream);
  }
}

async function exchange(stream: Duplex, call: OpsRequest, signal: AbortSignal) {
  const { method, path, body = "", headers } = call;
  const outgoing = request({
    createConnection: () => stream,
    method,
    path,
    signal,
    headers: {
      host,
      [opsHeader]: "1",
      connection: method === "GET" ? "keep-alive" : "close",
      ...(body === ""
        ? {}
        : {
            "content-type": "application/json",
            "content-length": String(Buffer.byteLength(body)),
          }),
      ...headers,
    },
  });
  outgoing.end(body);
  const response = await responseOf(outgoing, stream);
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += String(chunk);
    if (text.length > maxResponseBytes) throw new Error("its response is too long");
  }
  const result: OpsResult = { ok: true, status: response.statusCode ?? 0, body: parseBody(text) };
  return { result, isReusable: method === "GET" && outgoing.shouldKeepAlive };
}

/** Prefers the stream's own error, which node:http would turn into "socket hang up". */
function responseOf(outgoing: ClientRequest, stream: Duplex): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.once("response", resolve);
    outgoing.on("error", (error) => {
      reject(stream.errored ?? error);
    });
  });
}

/** Waits for a connection until `timeout` aborts. A connection that arrives later is closed. */
async function awaitConnection(opening: Promise<Duplex>, timeout: AbortSignal): Promise<Duplex> {
  const { promise, reject } = Promise.withResolvers<never>();
  const giveUp = (): void => {
    reject(new Error("timed out"));
  };
  timeout.addEventListener("abort", giveUp, { once: true });
  try {
    return await Promise.race([opening, promise]);
  } catch (error) {
    opening.then(
      (stream) => stream.destroy(),
      () => undefined,
    );
    throw error;
  } finally {
    timeout.removeEventListener("abort", giveUp);
  }
}

/** Parses a body as JSON, or returns it as a string if it is not JSON. No integer is rounded. */
export function parseBody(text: string): unknown {
  if (text === "") return undefined;
  try {
    return parseExactJson(text);
  } catch {
    return text;
  }
}
