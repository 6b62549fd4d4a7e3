/** A Redis client that shows replies as they were sent, with one character for each byte. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

/** A string has one character for each byte. */
export type Request = readonly (string | number)[];

/** Stands for each reply that did not arrive before the connection was closed. */
export const closed = "(closed)";

export function encodeRequest(request: Request): string {
  const strings = request.map((it) => `$${String(it).length}\r\n${it}\r\n`);
  return `*${request.length}\r\n${strings.join("")}`;
}

/** The reply that has a string. */
export function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}

export class RespClient {
  readonly socket: Socket;
  /** Resolves when the connection is closed, with what has arrived without a request. */
  readonly ended: Promise<string>;
  readonly #waiting: ((reply: string) => void)[] = [];
  #input = "";

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setEncoding("latin1").on("error", () => undefined);
    socket.on("data", (text: string) => this.#receive(text));
    this.ended = new Promise((resolve) => {
      socket.on("close", () => {
        for (const waiting of this.#waiting.splice(0)) waiting(closed);
        resolve(this.#input);
      });
    });
  }

  /** @param address A port on loopback, or the path of a socket. */
  static async open(address: number | string): Promise<RespClient> {
    const socket = typeof address === "string" ? connect(address) : connect(address, "127.0.0.1");
    await once(socket, "connect");
    return new RespClient(socket);
  }

  async send(...request: Request): Promise<string> {
    const [reply = closed] = await this.pipeline([request]);
    return reply;
  }

  /** Writes all requests at once. */
  pipeline(requests: readonly Request[]): Promise<string[]> {
    if (this.socket.destroyed) return Promise.resolve(requests.map(() => closed));
    this.socket.write(requests.map((it) => encodeRequest(it)).join(""), "latin1");
    return Promise.all(requests.map(() => new Promise<string>((it) => this.#waiting.push(it))));
  }

  close(): void {
    this.socket.destroy();
  }

  #receive(text: string): void {
    this.#input += text;
    while (this.#waiting.length > 0) {
      const end = endOfReply(this.#input, 0);
      if (end > this.#input.length) return;
      this.#waiting.shift()?.(this.#input.slice(0, end));
      this.#input = this.#input.slice(end);
    }
  }
}

/** It is beyond the text if the reply is incomplete. */
function endOfReply(text: string, first: number): number {
  const lineEnd = text.indexOf("\r\n", first);
  if (lineEnd < 0) return Infinity;
  const type = text.charAt(first);
  const count = Number(text.slice(first + 1, lineEnd));
  let end = lineEnd + 2;
  if ("$=".includes(type)) return count < 0 ? end : end + count + 2;
  const items = type === "%" ? 2 * count : "*~>".includes(type) ? count : 0;
  for (let item = 0; item < items && end <= text.length; item += 1) end = endOfReply(text, end);
  return end;
}
