/**
 * One HTTP exchange with the application's port. Each has its own connection, so that a reset
 * always concerns this request, and never an idle connection that the application had already
 * closed.
 */
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import type { Socket } from "node:net";
import type { Timers } from "../../../../runtime/index.ts";
import type { ByteHolder } from "../../../../runtime/byte-budget.ts";
import { readBody } from "../../../http/bodies/read-body.ts";
import { errorMessage } from "../../../../runtime/error-message.ts";

/** The memory of one delivery. */
export interface PushMemory {
  /** Closed when the program has read the request. */
  readonly request: ByteHolder;
  readonly response: ByteHolder;
}

export interface PushRequest {
  readonly method: "GET" | "POST";
  /** On 127.0.0.1. */
  readonly port: number;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
  /** The limit of the response body. */
  readonly maxBodyBytes: number;
  /** Accounts for the buffered bytes. Undefined if the exchange is small. */
  readonly memory: PushMemory | undefined;
  /** Closes the connection. */
  readonly signal: AbortSignal;
  /**
   * Checks the owner of the listener before the request is sent. @default every listener is trusted
   */
  readonly isTrusted?: (socket: Socket) => Promise<boolean>;
}

export type PushResponse =
  | {
      readonly kind: "answered";
      readonly status: number;
      readonly contentType: string;
      /** `Retry-After` as it was sent. */
      readonly retryAfter: string | undefined;
      /** `Spillway-Pause-Tenant` as it was sent. */
      readonly pauseTenant?: string | undefined;
      /** `Spillway-Pause-Demand` as it was sent. */
      readonly pauseDemand?: string | undefined;
      /** `Spillway-Cost` as it was sent. */
      readonly cost?: string | undefined;
      /** `Spillway-Sleep` as it was sent. */
      readonly sleep?: string | undefined;
      /** It has `Spillway-Unknown-Kind: true`. */
      readonly isUnknownKind?: true | undefined;
      readonly body: Uint8Array;
    }
  /** No connection was made: the application cannot have seen the request. */
  | { readonly kind: "refused"; readonly reason: string }
  /** The connection closed before the response was complete: the work may have started. */
  | { readonly kind: "lost"; readonly reason: string }
  /** The response body exceeds `maxBodyBytes`. */
  | { readonly kind: "tooLarge"; readonly status: number }
  /** The signal aborted the exchange. */
  | { readonly kind: "aborted" };

/** A connection that is not accepted within this time counts as refused. */
const connectTimeoutMs = 2_000;

/** Runs one exchange, and never rejects. The response has no timeout other than the signal. */
export function exchange(push: PushRequest, timers: Timers): Promise<PushResponse> {
  const { promise, resolve } = Promise.withResolvers<PushResponse>();
  // No callback may capture `push`, which would retain the body until the response arrives.
  const { method, port, path, headers, signal, maxBodyBytes, memory, isTrusted } = push;
  if (signal.aborted) return Promise.resolve({ kind: "aborted" });
  let client: ClientRequest;
  try {
    client = httpRequest({ host: "127.0.0.1", port, path, method, headers, agent: false });
  } catch (error) {
    // The path or a header value is not valid in HTTP. Nothing was sent.
    return Promise.resolve({ kind: "refused", reason: errorMessage(error) });
  }
  let connected = false;
  const cancelTimeout = timers.after(connectTimeoutMs, () => {
    if (!connected) client.destroy(new Error("no connection in time"));
  });
  const abort = (): void => {
    finish({ kind: "aborted" });
    client.destroy();
  };
  const finish = (result: PushResponse): void => {
    cancelTimeout();
    signal.removeEventListener("abort", abort);
    resolve(result);
  };
  signal.addEventListener("abort", abort, { once: true });
  client.once("socket", (socket) => {
    socket.once("connect", () => {
      connected = true;
    });
  });
  client.on("error", (error) => {
    finish({ kind: connected ? "lost" : "refused", reason: errorMessage(error) });
  });
  // An upgrade to another protocol emits neither `response` nor `error`.
  client.once("upgrade", (_response, socket) => {
    finish({ kind: "lost", reason: "the application wants to speak another protocol" });
    socket.destroy();
  });
  client.once("response", (response) => {
    void readResponse(response, maxBodyBytes, memory?.response).then((result) => {
      finish(result);
      client.destroy();
    });
  });
  client.once("finish", () => memory?.request.close());
  if (isTrusted === undefined) {
    client.end(push.body);
    return promise;
  }
  sendWhenTrusted(client, push.body, isTrusted, () => {
    finish({ kind: "refused", reason: "a program of another user listens there" });
    client.destroy();
  });
  return promise;
}

function sendWhenTrusted(
  client: ClientRequest,
  body: Uint8Array | undefined,
  isTrusted: NonNullable<PushRequest["isTrusted"]>,
  refuse: () => void,
): void {
  client.once("socket", (socket) => {
    socket.once("connect", () => {
      void isTrusted(socket).then((trusted) => {
        if (trusted) client.end(body);
        else refuse();
      });
    });
  });
}

async function readResponse(
  response: IncomingMessage,
  limitBytes: number,
  holder: ByteHolder | undefined,
): Promise<PushResponse> {
  const status = response.statusCode ?? 0;
  try {
    const body = await readBody(response, { holder, limitBytes });
    if (body === undefined) return { kind: "tooLarge", status };
    const { "content-type": contentType = "", "retry-after": retryAfter } = response.headers;
    const pauseTenant = response.headers["spillway-pause-tenant"]?.toString();
    const pauseDemand = response.headers["spillway-pause-demand"]?.toString();
    const cost = response.headers["spillway-cost"]?.toString();
    const sleep = response.headers["spillway-sleep"]?.toString();
    const isUnknownKind = response.headers["spillway-unknown-kind"] === "true" || undefined;
    const headers = {
      contentType,
      retryAfter,
      pauseTenant,
      pauseDemand,
      cost,
      sleep,
      isUnknownKind,
    };
    return { kind: "answered", status, ...headers, body };
  } catch (error) {
    return { kind: "lost", reason: errorMessage(error) };
  }
}
