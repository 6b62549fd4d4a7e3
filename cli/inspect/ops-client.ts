/** The HTTP client for a sidecar's operations listener, over a unix socket or a port forward. */
import { Agent, type ClientRequest, type IncomingMessage, request } from "node:http";
import type { Duplex } from "node:stream";
import { errorMessage } from "../../runtime/error-message.ts";
import type { OpsRequest, OpsResult } from "./sidecar-endpoint.ts";

/** Opens one connection to the operations listener. */
export type OpenConnection = () => Promise<Duplex>;

/** A placeholder. The listener accepts only an IP address or localhost as `Host`. */
const host = "127.0.0.1:17080";

const maxResponseBytes = 64 * 1024 * 1024;

/**
 * Sends one request over a new connection. A failure is returned, not thrown.
 * @param onError Sees an error first, and may return its own result or throw.
 */
export async function sendOpsRequest(
  open: OpenConnection,
  call: OpsRequest,
  onError?: (error: unknown) => OpsResult | undefined,
): Promise<OpsResult> {
  const timeout = AbortSignal.timeout(call.timeoutMs);
  let stream: Duplex | undefined;
  try {
    stream = await awaitConnection(open(), timeout);
    return await exchange(stream, call, timeout);
  } catch (error) {
    const reason = timeout.aborted
      ? `no response within ${String(call.timeoutMs)} ms`
      : errorMessage(error);
    return onError?.(error) ?? { ok: false, reason };
  } finally {
    stream?.destroy();
  }
}

async function exchange(stream: Duplex, call: OpsRequest, signal: AbortSignal): Promise<OpsResult> {
  // Without this agent, node:http would open a connection itself.
  const agent = new Agent({ keepAlive: false });
  agent.createConnection = () => stream;
  const { method, path, body = "", headers } = call;
  const outgoing = request({
    agent,
    method,
    path,
    signal,
    headers: {
      host,
      connection: "close",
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
  return { ok: true, status: response.statusCode ?? 0, body: parseBody(text) };
}

/** Prefers the stream's own error, which node:http would turn into "socket hang up". */
function responseOf(outgoing: ClientRequest, stream: Duplex): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.once("response", resolve);
    stream.once("error", reject);
    outgoing.once("error", (error) => {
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

/** Parses a body as JSON, or returns it as a string if it is not JSON. */
function parseBody(text: string): unknown {
  if (text === "") return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}
