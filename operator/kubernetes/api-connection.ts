/**
 * The connection pool to one API server. It adds credentials, limits time and size, and translates
 * errors, but knows nothing about resources. It uses HTTP/1.1 on purpose: each watch has its own
 * connection, so a stalled one blocks nothing else.
 */
import { Agent, ProxyAgent, type Dispatcher } from "undici";
import { ApiError, connectionError } from "./api-error.ts";
import { ApiExchange, type StreamSink, type WireResponse, writeRefused } from "./api-exchange.ts";
import type { Credentials, ResolvedCredentials, TlsOptions } from "./credentials.ts";
import type { Clock } from "../../runtime/pure/ports.ts";
import type { RuntimeDependencies } from "./dependencies.ts";
import type { Timers } from "../../runtime/clock.ts";

export type HttpMethod = "GET" | "POST" | "PUT" | "PATCH" | "DELETE";

/** A single attempt of a request. */
export interface WireRequest {
  readonly method: HttpMethod;
  /** Path with its query. */
  readonly path: string;
  readonly body?: { readonly text: string; readonly contentType: string } | undefined;
  /** Applies until the response is complete. For a stream, it applies until the stream begins. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Checked at the last moment, once there is a connection. False refuses the request. */
  readonly mayWrite?: (() => boolean) | undefined;
  /** The size limit of the response. @default `maxResponseBytes` */
  readonly maxBytes?: number | undefined;
  /** Parses the body of a response with a status below 300. Its errors are rethrown. */
  readonly read?: ((text: string) => unknown) | undefined;
}

/** Includes the connections of watches. */
const maxConnections = 160;

/** How long credentials are cached, as in client-go. Kubelets renew tokens well before expiry. */
const credentialsTtlMs = 60_000;

const connectTimeoutMs = 10_000;

interface Pool {
  readonly tls: TlsOptions;
  readonly dispatcher: Dispatcher;
}

interface CachedCredentials {
  readonly resolved: ResolvedCredentials;
  readonly readAtMs: number;
}

/** A connection pool that always uses the current credentials. */
export class ApiConnection {
  /** Host and port, for metrics. */
  readonly host: string;
  readonly #credentials: Credentials;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #origin: string;
  /** The prefix of every path, because an API server may be served below one. */
  readonly #prefix: string;
  #cached: CachedCredentials | undefined;
  #resolving: Promise<ResolvedCredentials> | undefined;
  #pool: Pool | undefined;
  #closed = false;

  /** @throws {ApiError} `CREDENTIALS_INVALID` for an invalid server address. */
  constructor(
    credentials: Credentials,
    { clock, timers }: Pick<RuntimeDependencies, "clock" | "timers">,
  ) {
    const url = URL.parse(credentials.server);
    if (url === null || !/^https?:$/.test(url.protocol)) {
      const message = `server ${credentials.server} is no http or https address`;
      throw new ApiError("CREDENTIALS_INVALID", message);
    }
    this.#credentials = credentials;
    this.#clock = clock;
    this.#timers = timers;
    this.#origin = url.origin;
    this.#prefix = url.pathname.replace(/\/+$/, "");
    this.host = url.host;
  }

  /**
   * Sends a request and reads the whole response, whatever its status.
   * @throws {ApiError} if there is no usable response.
   */
  request(wire: WireRequest): Promise<WireResponse> {
    return this.#exchange(wire, undefined);
  }

  /**
   * Sends a request, and streams the response if its status is 200.
   * @param sink gets the status and then each chunk. If it throws, the request is aborted.
   * @returns the whole response if it has another status, or undefined when the stream has ended.
   * @throws {ApiError} for everything else.
   */
  async stream(wire: WireRequest, sink: StreamSink): Promise<WireResponse | undefined> {
    const response = await this.#exchange(wire, sink);
    return response.status === 200 ? undefined : response;
  }

  /** Makes the next request reload the credentials, after the server has rejected them. */
  invalidateCredentials(): void {
    this.#cached = undefined;
  }

  /** Aborts every request. Final. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#pool?.dispatcher.destroy();
  }

  async #exchange(wire: WireRequest, sink: StreamSink | undefined): Promise<WireResponse> {
    const { mayWrite, maxBytes, read, timeoutMs, signal } = wire;
    const exchange = new ApiExchange({
      mayWrite,
      maxBytes,
      read,
      sink: sink && {
        onStatus: (status) => {
          if (status === 200) deadline.stopTimer();
          sink.onStatus(status);
        },
        onChunk: (chunk) => {
          sink.onChunk(chunk);
        },
      },
    });
    const deadline = new RequestDeadline({
      timers: this.#timers,
      timeoutMs,
      signal,
      onAbort: () => {
        exchange.abort(new Error("over"));
      },
    });
    try {
      // The race applies the timeout to loading the credentials as well.
      await Promise.race([this.#send(wire, { exchange, deadline }), exchange.response]);
      return await exchange.response;
    } catch (error) {
      throw this.#translate(error, wire, deadline);
    } finally {
      deadline.dispose();
    }
  }

  async #send(
    { method, path, body, mayWrite }: WireRequest,
    { exchange, deadline }: { readonly exchange: ApiExchange; readonly deadline: RequestDeadline },
  ): Promise<void> {
    const { headers, tls } = this.#freshCredentials() ?? (await this.#resolve());
    if (deadline.aborted || deadline.expired) throw new Error("over");
    if (this.#closed) throw new ApiError("ABORTED", "the client is closed", { unsent: true });
    if (mayWrite?.() === false) throw writeRefused();
    const request = {
      origin: this.#origin,
      path: this.#prefix + path,
      method,
      headers: {
        ...headers,
        accept: "application/json",
        ...(body === undefined ? {} : { "content-type": body.contentType }),
      },
      body: body?.text ?? null,
      // We apply our own timeouts, and a watch can be idle for minutes.
      headersTimeout: 0,
      bodyTimeout: 0,
    };
    this.#poolFor(tls).dispatch(request, exchange);
  }

  #freshCredentials(): ResolvedCredentials | undefined {
    const cached = this.#cached;
    if (cached === undefined) return undefined;
    return this.#clock.nowMs() - cached.readAtMs < credentialsTtlMs ? cached.resolved : undefined;
  }

  async #resolve(): Promise<ResolvedCredentials> {
    // Concurrent callers share one load, or each of them would start an exec plugin.
    this.#resolving ??= this.#credentials.resolve().finally(() => {
      this.#resolving = undefined;
    });
    const resolved = await this.#resolving;
    this.#cached = { resolved, readAtMs: this.#clock.nowMs() };
    return resolved;
  }

  /** The pool for these TLS settings. A changed certificate gets a new pool. */
  #poolFor(tls: TlsOptions): Dispatcher {
    const known = this.#pool;
    // Usually it is the same object. Reloaded settings seldom differ either.
    if (known?.tls === tls) return known.dispatcher;
    if (known !== undefined && JSON.stringify(known.tls) === JSON.stringify(tls)) {
      this.#pool = { tls, dispatcher: known.dispatcher };
      return known.dispatcher;
    }
    const dispatcher = this.#createPool(tls);
    this.#pool = { tls, dispatcher };
    // Requests in flight finish by themselves, and the server closes watches within minutes.
    void known?.dispatcher.close().catch(() => undefined);
    return dispatcher;
  }

  #createPool(tls: TlsOptions): Dispatcher {
    const { proxy } = this.#credentials;
    const settings = { connections: maxConnections, allowH2: false };
    const connect = { ...tls, timeout: connectTimeoutMs, keepAlive: true };
    if (proxy === undefined) return new Agent({ ...settings, connect });
    return new ProxyAgent({ ...settings, uri: proxy, requestTls: connect });
  }

  #translate(error: unknown, wire: WireRequest, deadline: RequestDeadline): ApiError {
    if (error instanceof ApiError) return error;
    const name = describeRequest(wire);
    const details = { cause: error };
    if (this.#closed) return new ApiError("ABORTED", `${name}: the client is closed`, details);
    if (deadline.aborted) return new ApiError("ABORTED", `${name}: ended by its caller`, details);
    if (!deadline.expired) return connectionError(error, name);
    return new ApiError("TIMEOUT", `${name}: no response within ${wire.timeoutMs} ms`, details);
  }
}

/** Describes a request for a message. It omits the query, which may hold a continue token. */
function describeRequest({ method, path }: WireRequest): string {
  return `${method} ${path.split("?", 1)[0] ?? ""}`;
}

interface RequestDeadlineOptions {
  readonly timers: Timers;
  /** The time that the request may take. */
  readonly timeoutMs: number;
  /** The caller's signal, which can abort the request earlier. */
  readonly signal: AbortSignal | undefined;
  /** Called when the request times out or the caller aborts it. */
  readonly onAbort: () => void;
}

/** Combines a request's timeout with its caller's abort signal. Always call `dispose`. */
class RequestDeadline {
  readonly #caller: AbortSignal | undefined;
  readonly #onAbort: () => void;
  readonly #cancel: () => void;
  #expired = false;

  /** `onAbort` is not called for a signal that is already aborted, so check `aborted`. */
  constructor({ timers, timeoutMs, signal, onAbort }: RequestDeadlineOptions) {
    this.#caller = signal;
    this.#onAbort = onAbort;
    this.#cancel = timers.after(timeoutMs, () => {
      this.#expired = true;
      this.#abort();
    });
    // `AbortSignal.any` is avoided, because it leaks into a caller's long-lived signal.
    signal?.addEventListener("abort", this.#abort, { once: true });
  }

  /** Whether the timeout has passed. */
  get expired(): boolean {
    return this.#expired;
  }

  /** Whether the caller has aborted the request. */
  get aborted(): boolean {
    return this.#caller?.aborted === true;
  }

  /** Call this when a stream has begun. From then on, only the caller can abort it. */
  stopTimer(): void {
    this.#cancel();
  }

  /** Releases the timer and the listener. Idempotent. */
  dispose(): void {
    this.#cancel();
    this.#caller?.removeEventListener("abort", this.#abort);
  }

  readonly #abort = (): void => {
    this.#onAbort();
  };
}
