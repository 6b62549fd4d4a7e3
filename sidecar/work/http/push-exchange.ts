/**
 * One HTTP exchange with the application's port, on a connection of its own: a reset then always
 * belongs to this request, never to an idle connection that the application had closed before.
 */
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import type { Socket } from "node:net";
import type { Timers } from "../../../runtime/index.ts";
import type { ByteHolder } from "../../../runtime/byte-budget.ts";
import { readBody } from "../../http/read-body.ts";
import { errorText } from "../../../runtime/error-text.ts";

/** The memory of one delivery. */
export interface PushMemory {
  /** Closed when the program has read the request. */
  readonly request: ByteHolder;
  readonly response: ByteHolder;
}

/** What is sent. */
export interface PushRequest {
  readonly method: "GET" | "POST";
  /** On 127.0.0.1. */
  readonly port: number;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
  /** Bytes of the answer's body at most. */
  readonly maxBodyBytes: number;
  /** Counts what is held; undefined where that is little. */
  readonly memory: PushMemory | undefined;
  /** Closes the connection. */
  readonly signal: AbortSignal;
  /** Whether who accepted the connection may have it. @default everybody may */
  readonly mayHave?: (socket: Socket) => Promise<boolean>;
}

/** What came back. */
export type PushAnswer =
  | {
      readonly kind: "answered";
      readonly status: number;
      readonly contentType: string;
      /** `Retry-After` as it was sent. */
      readonly retryAfter: string | undefined;
      readonly body: Uint8Array;
    }
  /** No connection was made: the application cannot have seen the request. */
  | { readonly kind: "refused"; readonly reason: string }
  /** The connection ended before the answer did: the application may have worked on it. */
  | { readonly kind: "lost"; readonly reason: string }
  /** The answer's body is over its bound. */
  | { readonly kind: "tooLarge"; readonly status: number }
  /** By the signal. */
  | { readonly kind: "aborted" };

/** A port that does not accept within this is taken for one that refuses. */
const connectTimeoutMs = 2_000;

/** Runs one exchange; never rejects. How long the answer may take is the signal's matter. */
export function exchange(push: PushRequest, timers: Timers): Promise<PushAnswer> {
  const { promise, resolve } = Promise.withResolvers<PushAnswer>();
  // No callback may refer to `push`: the body would be kept until the answer comes.
  const { method, port, path, headers, signal, maxBodyBytes, memory, mayHave } = push;
  if (signal.aborted) return Promise.resolve({ kind: "aborted" });
  let client: ClientRequest;
  try {
    client = httpRequest({ host: "127.0.0.1", port, path, method, headers, agent: false });
  } catch (error) {
    // A path or header value that HTTP cannot say: nothing was sent.
    return Promise.resolve({ kind: "refused", reason: messageOf(error) });
  }
  let connected = false;
  const cancelTimeout = timers.after(connectTimeoutMs, () => {
    if (!connected) client.destroy(new Error("no connection in time"));
  });
  const abort = (): void => {
    finish({ kind: "aborted" });
    client.destroy();
  };
  const finish = (answer: PushAnswer): void => {
    cancelTimeout();
    signal.removeEventListener("abort", abort);
    resolve(answer);
  };
  signal.addEventListener("abort", abort, { once: true });
  client.once("socket", (socket) => {
    socket.once("connect", () => {
      connected = true;
    });
  });
  client.on("error", (error) => {
    finish({ kind: connected ? "lost" : "refused", reason: messageOf(error) });
  });
  // An answer that asks for another protocol is no response, and ends without an error.
  client.once("upgrade", (_response, socket) => {
    finish({ kind: "lost", reason: "the application wants to speak another protocol" });
    socket.destroy();
  });
  client.once("response", (response) => {
    void readAnswer(response, maxBodyBytes, memory?.response).then((answer) => {
      finish(answer);
      client.destroy();
    });
  });
  client.once("finish", () => memory?.request.close());
  if (mayHave === undefined) {
    client.end(push.body);
    return promise;
  }
  sendWhenTrusted(client, push.body, mayHave, () => {
    finish({ kind: "refused", reason: "a program of another user listens there" });
    client.destroy();
  });
  return promise;
}

function sendWhenTrusted(
  client: ClientRequest,
  body: Uint8Array | undefined,
  mayHave: NonNullable<PushRequest["mayHave"]>,
  refuse: () => void,
): void {
  client.once("socket", (socket) => {
    socket.once("connect", () => {
      void mayHave(socket).then((isTrusted) => {
        if (isTrusted) client.end(body);
        else refuse();
      });
    });
  });
}

async function readAnswer(
  response: IncomingMessage,
  limitBytes: number,
  holder: ByteHolder | undefined,
): Promise<PushAnswer> {
  const status = response.statusCode ?? 0;
  try {
    const body = await readBody(response, { holder, limitBytes });
    if (body === undefined) return { kind: "tooLarge", status };
    const { "content-type": contentType = "", "retry-after": retryAfter } = response.headers;
    return { kind: "answered", status, contentType, retryAfter, body };
  } catch (error) {
    return { kind: "lost", reason: messageOf(error) };
  }
}

function messageOf(error: unknown): string {
  return errorText(error);
}
