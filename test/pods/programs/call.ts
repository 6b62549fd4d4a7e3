/** Calls the sidecar from an application in a pod, where only Node's own modules are available. */
import { Agent, type IncomingHttpHeaders, type RequestOptions, request } from "node:http";

/** What a call is; the path is absolute. */
export interface Call {
  /** @default GET */
  readonly method?: string;
  readonly path: string;
  /** JSON of the body; none when absent. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Port of loopback instead of the socket. */
  readonly port?: number;
}

/** What came back. */
export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** JSON of the body. */
  // oxlint-disable-next-line typescript/no-explicit-any -- each program knows its answers
  readonly body: any;
}

/** The socket that injection names. */
export const socketPath = process.env["SPILLWAY_SOCKET"] ?? "";

const agent = new Agent({ keepAlive: true });

/** @returns the answer; no body is an empty object. @throws when nobody answers. */
export function call({ method = "GET", path, body, headers = {}, port }: Call) {
  const { promise, resolve, reject } = Promise.withResolvers<Answer>();
  const place = port === undefined ? { socketPath } : { host: "127.0.0.1", port };
  const type = body === undefined ? {} : { "content-type": "application/json" };
  const options: RequestOptions = {
    ...place,
    agent,
    method,
    path,
    headers: { ...type, ...headers },
  };
  const sent = request(options, (answer) => {
    let text = "";
    answer.setEncoding("utf8");
    answer.on("data", (chunk: string) => (text += chunk));
    answer.once("error", reject);
    answer.once("end", () =>
      resolve({
        status: answer.statusCode ?? 0,
        headers: answer.headers,
        body: text === "" ? {} : JSON.parse(text),
      }),
    );
  });
  sent.once("error", reject);
  sent.end(body === undefined ? undefined : JSON.stringify(body));
  return promise;
}
