/** A running `spillway console`, and calls to it as its page or an attacker would make them. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { join } from "node:path";
import { text as readText } from "node:stream/consumers";
import type { ChangeResult, Changes, Reads } from "../../../cli/console/api.ts";
import { eventually } from "../../support/eventually.ts";
import { repository } from "../../support/running-folder.ts";
import type { SocketResponse } from "../../support/socket-client.ts";

export interface ConsoleCall {
  /** Sent as it is, also with `..` in it. */
  readonly path: string;
  readonly method?: string;
  /** They replace those that the page would send. Undefined removes one. */
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: string;
}

export class ConsoleClient {
  readonly url: URL;
  readonly token: string;

  /** @param output Any text with the printed address in it. */
  constructor(output: string) {
    const [address, token] = /http:\/\/127\.0\.0\.1:\d+\/#token=([\w-]+)/.exec(output) ?? [];
    if (address === undefined || token === undefined) throw new Error(`no address in: ${output}`);
    this.url = new URL(address);
    this.token = token;
  }

  async call({ path, method = "GET", headers, body }: ConsoleCall): Promise<SocketResponse> {
    const all = Object.entries({
      authorization: `Bearer ${this.token}`,
      ...(method === "POST" && { origin: this.url.origin, "content-type": "application/json" }),
      ...headers,
    }).filter(([, value]) => value !== undefined);
    const options = { path, method, headers: Object.fromEntries(all), agent: false };
    const outgoing = request({ host: "127.0.0.1", port: this.url.port, ...options }).end(body);
    const [response] = (await once(outgoing, "response")) as [IncomingMessage];
    const text = await readText(response);
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  }

  /** @throws {Error} With the status and the body, unless the status is 200. */
  read<Name extends keyof Reads>(
    name: Name,
    query: Reads[Name]["query"],
  ): Promise<Reads[Name]["response"]> {
    const search = new URLSearchParams(query as Record<string, string>);
    return this.#json({ path: `/api/${name}?${String(search)}` });
  }

  /** It follows a long change to its end, and throws like `read`. */
  async change<Name extends keyof Changes>(name: Name, body: Changes[Name]): Promise<ChangeResult> {
    const call = { path: `/api/${name}`, method: "POST", body: JSON.stringify(body) };
    let result = await this.#json<ChangeResult>(call);
    while (result.runningId) result = await this.read("progress", { id: result.runningId });
    return result;
  }

  async #json<T>(call: ConsoleCall): Promise<T> {
    const { status, text } = await this.call(call);
    if (status !== 200) throw new Error(`${status} ${text}`);
    return JSON.parse(text) as T;
  }
}

export interface RunningConsole {
  readonly client: ConsoleClient;
  readonly child: ChildProcess;
  /** Sends SIGINT, and returns the exit code. */
  readonly stop: () => Promise<number | null>;
}

/**
 * Starts the compiled command and waits for its address.
 * @param args What follows `spillway console`.
 * @param program Node's arguments that run `spillway`.
 */
export async function startConsole(
  args: readonly string[],
  env = process.env,
  program: readonly string[] = [join(repository, "dist/cli/main.js")],
): Promise<RunningConsole> {
  const child = spawn(process.execPath, [...program, "console", ...args], { env });
  const exited = new Promise<number | null>((resolve) => child.once("close", resolve));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (chunk: string) => (output += chunk));
  }
  await Promise.race([exited, eventually(() => child.exitCode !== null || /#token=/.test(output))]);
  const stop = (): Promise<number | null> => {
    child.kill("SIGINT");
    return exited;
  };
  return { client: new ConsoleClient(output), child, stop };
}
