/**
 * A CONNECT tunnel through the HTTP or HTTPS proxy of a kubeconfig, like the one that the API
 * client uses. Source: RFC 9110, §9.3.6.
 */
import { type IncomingMessage, request as requestPlain } from "node:http";
import { request as requestTls } from "node:https";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";
import type { TlsOptions } from "../../../operator/kubernetes/index.ts";
import { ClusterError } from "../cluster-error.ts";

export interface TunnelTarget {
  /** The proxy's URL. It may have a user and a password, which never appear in messages. */
  readonly proxy: string;
  /** The API server's URL, http or https. The proxy resolves its name. */
  readonly server: URL;
  /** For the connection to the API server. The proxy is verified with the system's CAs. */
  readonly tls: TlsOptions;
  /** How long to wait for the proxy's response. */
  readonly timeoutMs: number;
}

/**
 * Opens one connection. For an https server, a failed TLS handshake is an error of the stream.
 * @throws {ClusterError} `UNREACHABLE` if the proxy does not respond or refuses, or if its URL is
 *   invalid.
 */
export async function openTunnel({ proxy, server, tls, timeoutMs }: TunnelTarget): Promise<Duplex> {
  const host = server.hostname.replace(/^\[|\]$/g, "");
  const isSecure = server.protocol === "https:";
  const port = server.port === "" ? (isSecure ? 443 : 80) : Number(server.port);
  const url = URL.parse(proxy);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw unreachable("the proxy-url of the kubeconfig is not an http or https address");
  }
  const authority = `${server.hostname}:${String(port)}`;
  const headers = { host: authority, ...credentialsOf(url) };
  const socket = await connectTo(url, headers, timeoutMs);
  if (!isSecure) return socket;
  const servername = isIP(host) === 0 ? { servername: host } : {};
  return connectTls({ socket, host, ALPNProtocols: ["http/1.1"], ...servername, ...tls });
}

function connectTo(
  proxy: URL,
  headers: { readonly host: string },
  timeoutMs: number,
): Promise<Duplex> {
  const { host: authority } = headers;
  const request = proxy.protocol === "https:" ? requestTls : requestPlain;
  const connectRequest = request({
    method: "CONNECT",
    host: proxy.hostname.replace(/^\[|\]$/g, ""),
    ...(proxy.port === "" ? {} : { port: proxy.port }),
    path: authority,
    agent: false,
    headers: { ...headers },
    signal: AbortSignal.timeout(timeoutMs),
  });
  return new Promise((resolve, reject) => {
    connectRequest.once("connect", (response: IncomingMessage, socket: Duplex, head: Buffer) => {
      const { statusCode = 0, statusMessage = "" } = response;
      if (statusCode >= 200 && statusCode < 300) {
        if (head.length > 0) socket.unshift(head);
        resolve(socket);
        return;
      }
      socket.destroy();
      const detail = `${String(statusCode)} ${statusMessage.slice(0, 100)}`.trim();
      reject(unreachable(`the proxy ${proxy.host} refuses to connect to ${authority}: ${detail}`));
    });
    connectRequest.once("error", (cause) => {
      const detail =
        cause.name === "AbortError" ? `it took more than ${timeoutMs} ms` : cause.message;
      reject(unreachable(`the proxy ${proxy.host} does not answer: ${detail}`, cause));
    });
    connectRequest.end();
  });
}

/** Basic authentication from the URL. Source: RFC 7617. */
function credentialsOf({ username, password }: URL): Record<string, string> {
  if (username === "" && password === "") return {};
  const pair = `${decoded(username)}:${decoded(password)}`;
  return { "proxy-authorization": `Basic ${Buffer.from(pair).toString("base64")}` };
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    // The original error is dropped, because it could reveal the password.
    throw unreachable(
      "the proxy-url of the kubeconfig has an invalid % in its user or password. Write %25 for %",
    );
  }
}

function unreachable(text: string, cause?: unknown): ClusterError {
  const remedy = "Check proxy-url in the kubeconfig.";
  return new ClusterError("UNREACHABLE", { text, remedy }, { cause });
}
